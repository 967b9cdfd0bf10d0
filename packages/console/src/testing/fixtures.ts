import type { TestContext } from "node:test";
import type { Stat } from "../gateway/nodes.ts";

export const OPEN_ACL = [{ scheme: "world", id: "anyone", perms: "rwcda" }];

/** Returns the Stat of a persistent znode. */
export function statWith(overrides: Partial<Stat> = {}): Stat {
  const zxids = { czxid: 1, mzxid: 1, pzxid: 1 };
  const versions = { version: 0, cversion: 0, aversion: 0 };
  return {
    ...zxids,
    ...versions,
    ctime: 0,
    mtime: 0,
    ephemeralOwner: "0x0",
    dataLength: 0,
    numChildren: 0,
    ...overrides,
  };
}

/** Replaces `fetch` for one test. Returns the list to which each request is appended. */
export function stubFetch(t: TestContext, respond: (url: string) => Response): { url: string; init: RequestInit }[] {
  const requests: { url: string; init: RequestInit }[] = [];
  t.mock.method(globalThis, "fetch", async (url: string, init: RequestInit) => {
    requests.push({ url, init });
    return respond(url);
  });
  return requests;
}
