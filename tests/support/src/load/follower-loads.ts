/** The loads of the recipes that follow nodes. They must load and stay fresh while another client keeps writing. */
import { posix } from "node:path";
import { json, type ZooKeeper } from "@vivarium/client";
import {
  ChildrenCache,
  Configuration,
  changes,
  FeatureFlags,
  Group,
  NodeCache,
  ServiceDiscovery,
  TreeCache,
} from "@vivarium/recipes";
import type { Load, LoadRun } from "./load-run.ts";

const codec = json<number>();
const BUSY_CHILDREN = Array.from({ length: 30 }, (_, index) => `busy-${index}`);
const QUIET_CHILD = "quiet";
const WRITES_PER_MULTI = 6;
/** The time between two writes whose arrival is checked, in round trips. */
const QUIET_PAUSE = 3;

/** Starts a recipe. The returned function tells whether it shows the given version of the data, or a later one. */
type Follow = (zk: ZooKeeper, run: LoadRun) => Promise<(version: number) => boolean>;

/** Starts a follower on each client. Returns a function that waits until all of them show a version. */
function startFollowers(run: LoadRun, follow: Follow): (version: number) => Promise<void> {
  const starting = Promise.all(run.clients.map((zk) => follow(zk, run)));
  run.background(run.timed("the initial load", () => starting));
  return async (version) => {
    const followers = await starting;
    await run.until(() => followers.every((shows) => shows(version)));
  };
}

/** One node changes faster than it can be read. */
function busyNode(follow: Follow): Load {
  return {
    roundTrips: 12,
    async start(run) {
      let version = 0;
      await run.writer.create(run.path, "0");
      const untilShown = startFollowers(run, follow);
      run.stream("the delivery of a change", async () => {
        const written = ++version;
        await run.writer.setData(run.path, String(written));
        await untilShown(written);
      });
    },
  };
}

/** Many children change all the time, which must not hide the changes of a quiet one. */
function busyChildren(follow: Follow, encode: (version: number, child: string) => string = String): Load {
  return {
    // Each of up to six rounds of reads takes a further round trip to ask for the sizes of the nodes.
    roundTrips: 18,
    async start(run) {
      const { writer, path, random } = run;
      let version = 0;
      const setup = writer.multi();
      setup.create(path, encode(0, "parent"));
      for (const child of [QUIET_CHILD, ...BUSY_CHILDREN]) setup.create(`${path}/${child}`, encode(0, child));
      await setup.commit();
      const writeBusyChildren = (): Promise<unknown> => {
        const tx = writer.multi();
        for (let count = 0; count < WRITES_PER_MULTI; count++) {
          const child = BUSY_CHILDREN[random.int(BUSY_CHILDREN.length)] as string;
          tx.setData(`${path}/${child}`, encode(version, child));
        }
        return tx.commit();
      };
      run.stream("a write", writeBusyChildren, 1 / 6);
      const untilShown = startFollowers(run, follow);
      const writeQuietChild = async (): Promise<void> => {
        const written = ++version;
        await writer.setData(`${path}/${QUIET_CHILD}`, encode(written, QUIET_CHILD));
        await untilShown(written);
      };
      run.stream("the delivery of a quiet node's change", writeQuietChild, QUIET_PAUSE);
    },
  };
}

export const FOLLOWER_LOADS: Readonly<Record<string, Load>> = {
  NodeCache: busyNode(async (zk, { path }) => {
    const cache = await new NodeCache(zk, path, { codec }).start();
    return (version) => (cache.value ?? 0) >= version;
  }),
  Configuration: busyNode(async (zk, { path }) => {
    const config = await new Configuration(zk, path, { codec, initial: 0 }).start();
    return (version) => config.value >= version;
  }),
  ChildrenCache: busyChildren(async (zk, { path }) => {
    const cache = await new ChildrenCache(zk, path, { codec }).start();
    return (version) => (cache.get(QUIET_CHILD)?.data ?? 0) >= version;
  }),
  TreeCache: busyChildren(async (zk, { path }) => {
    const cache = await new TreeCache(zk, path, { codec }).start();
    return (version) => (cache.get(`${path}/${QUIET_CHILD}`)?.data ?? 0) >= version;
  }),
  Group: busyChildren(async (zk, { path }) => {
    const group = await new Group(zk, path).start();
    return (version) => Number(Buffer.from(group.members.get(QUIET_CHILD) ?? []).toString()) >= version;
  }),
  FeatureFlags: busyChildren(
    async (zk, { path }) => {
      const flags = await new FeatureFlags(zk, path, { [QUIET_CHILD]: false }).start();
      return (version) => flags.isOn(QUIET_CHILD, String(version));
    },
    (version) => JSON.stringify({ on: Array.from({ length: version + 1 }, (_, user) => String(user)) }),
  ),
  ServiceProvider: busyChildren(
    async (zk, { path }) => {
      const provider = await new ServiceDiscovery(zk, posix.dirname(path)).service(posix.basename(path)).start();
      return (version) => (provider.get(QUIET_CHILD)?.data?.port ?? 0) >= version;
    },
    (port, id) => JSON.stringify({ name: "recipe", id, port }),
  ),
  changes: busyChildren(async (zk, run) => {
    let shown = 0;
    const follow = async (): Promise<void> => {
      for await (const change of changes(zk, run.path, { since: 0, signal: run.signal })) {
        if (!change.path?.endsWith(QUIET_CHILD)) continue;
        shown = (await zk.getData(change.path, { codec })).data;
      }
    };
    run.background(follow());
    return (version) => shown >= version;
  }),
};
