/** What a test needs to run on Linux, macOS and Windows. See docs/internals/testing.md. */
import { closeSync, constants, openSync, symlinkSync, writeSync } from "node:fs";
import process from "node:process";

/** Options for `test`, with the reason why it is skipped on this system. */
interface SkipOptions {
  readonly skip: string | false;
}

/** Escapes a path for a zoo.cfg or another properties file, where a backslash is an escape character. */
export const escapeBackslashes = (path: string): string => path.replaceAll("\\", "\\\\");

/** Makes each slash in a pattern also match a backslash or a drive such as `C:\`, for messages that name a file. */
export function pathPattern({ source, flags }: RegExp): RegExp {
  return new RegExp(source.replaceAll("\\/", String.raw`(?:[A-Za-z]:)?[\\/]`), flags);
}

/** Skips a test on macOS and Windows, which lack the feature. */
export function needsLinux(feature: string): SkipOptions {
  return { skip: process.platform !== "linux" && `needs ${feature}, which only Linux has` };
}

/** Skips a test on Windows, which lacks the feature. */
export function needsPosix(feature: string): SkipOptions {
  return { skip: process.platform === "win32" && `needs ${feature}, which Windows lacks` };
}

/** Skips a test unless this process can change the owner of a file. */
export function needsRoot(): SkipOptions {
  return { skip: process.getuid?.() !== 0 && "needs to run as root" };
}

/** libuv's flag for opening a file on Windows without sharing it. */
const UV_FS_O_EXLOCK = 0x1000_0000;

/** Creates a file that not even root can open: a symbolic link to itself, or on Windows a file that is in use. */
export function createUnreadableFile(path: string): void {
  if (process.platform === "win32") {
    const descriptor = openSync(path, constants.O_CREAT | constants.O_RDWR | UV_FS_O_EXLOCK);
    writeSync(descriptor, "not empty");
    process.prependOnceListener("exit", () => closeSync(descriptor));
  } else {
    symlinkSync(path, path);
  }
}
