/**
 * Information about this process that the operating system may not have. A container can run under a user ID that has
 * no entry in the user database and no HOME, and a working directory can be deleted. Node.js then throws.
 */
import { homedir, userInfo } from "node:os";
import process from "node:process";

/**
 * Returns the user that this process runs as. Like Java, it prefers the user database to HOME, which is wrong after su
 * or setpriv, and returns "?" for what is unknown.
 */
export function currentUser(): { username: string; homedir: string } {
  return ifAvailable(() => userInfo()) ?? { username: "?", homedir: homeDirectory() ?? "?" };
}

/** Returns HOME, or else the home directory in the user database; undefined if there is neither. */
export function homeDirectory(): string | undefined {
  return ifAvailable(homedir) || undefined;
}

/** Returns the working directory; undefined if it has been deleted. */
export function workingDirectory(): string | undefined {
  return ifAvailable(() => process.cwd());
}

function ifAvailable<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
