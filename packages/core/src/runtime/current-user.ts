import { homedir, userInfo } from "node:os";

/** Returns the user that this process runs as. The name is "<NA>" if the user database has no entry for it. */
export function currentUser(): { username: string; homedir: string } {
  try {
    return userInfo();
  } catch {
    return { username: "<NA>", homedir: homedir() };
  }
}
