import { homedir, userInfo } from "node:os";

/** As whom this process runs. An account without an entry in the user database has no name. */
export function account(): { username: string; homedir: string } {
  try {
    return userInfo();
  } catch {
    return { username: "<NA>", homedir: homedir() };
  }
}
