/** What a test needs to run on Linux, macOS and Windows. See docs/internals/testing.md. */
import { lstatSync, symlinkSync } from "node:fs";
import { join, sep } from "node:path";
import process from "node:process";
import { createTempDirectory } from "./temp-directory.ts";

/** Options for `test`, with the reason why it is skipped on this system. */
export interface SkipOptions {
  readonly skip: string | false;
}

/** Returns a path in the form for a zoo.cfg or another properties file, where a backslash is an escape character. */
export const withForwardSlashes = (path: string): string => path.replaceAll(sep, "/");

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

/** Skips a test unless this process can create a symbolic link. On Windows, that takes a privilege or Developer Mode. */
export function needsSymlinks(): SkipOptions {
  if (process.platform !== "win32") return { skip: false };
  const link = join(createTempDirectory(), "link");
  try {
    symlinkSync("target", link);
    // Wine reports success without creating the link.
    lstatSync(link);
    return { skip: false };
  } catch {
    return { skip: "needs the permission to create symbolic links" };
  }
}
