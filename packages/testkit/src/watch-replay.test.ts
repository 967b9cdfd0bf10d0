import assert from "node:assert/strict";
import { CREATOR_ALL_ACL } from "@vivarium/client";
import { serverTest } from "./node-test.ts";

const test = serverTest({ time: "virtual" });

test("a reconnecting client receives missed events for ACL-protected nodes that it may read", async ({ server }) => {
  const auth = [{ scheme: "digest", auth: "alice:secret" }];
  const writer = await server.connect({ auth });
  const watcher = await server.connect({ auth });
  for (const path of ["/hers", "/gone"]) await writer.create(path, "", { acl: CREATOR_ALL_ACL });
  const events: string[] = [];
  const watch = ({ type, path }: { type: string; path: string }) => void events.push(`${type} ${path}`);
  await watcher.getData("/hers", { watch });
  await watcher.getData("/gone", { watch });
  await watcher.getChildren("/hers", { watch });
  await watcher.exists("/hers/new", { watch });

  server.disconnect(watcher);
  await writer.setData("/hers", "new");
  await writer.create("/hers/new", "", { acl: CREATOR_ALL_ACL });
  await writer.delete("/gone");
  assert.deepEqual(events, []);

  await server.advanceUntil(watcher.sync("/"));
  assert.deepEqual(events.sort(), ["childrenChanged /hers", "created /hers/new", "dataChanged /hers", "deleted /gone"]);
});
