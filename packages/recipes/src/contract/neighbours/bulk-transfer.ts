/** The checks in which the library reads many large nodes over the narrow link, on the client that uses the recipe. */
import assert from "node:assert/strict";
import type { ZooKeeper } from "@vivarium/client";
import { NETWORK_PROFILES } from "@vivarium/test-support/load";
import { changes, TreeCache } from "../../index.ts";
import type { AnyEntry } from "../entry.ts";
import type { Check, Scenario } from "../scenario.ts";
import { Holder } from "./holder.ts";

const BULK = "/bulk";
/** The large nodes have several parents, because one listing with data is one response, which the client cannot bound. */
const PARENTS = Array.from({ length: 12 }, (_, index) => `${BULK}/p${index}`);
const TRANSFER_LIMIT_MS = 120_000;
/** The longest time that another call may wait behind the transfer. */
const CALL_LIMIT_MS = 5000;
const CALL_PAUSE_MS = 250;

interface Transfer {
  /** Creates the nodes below `BULK`, and returns their number. */
  fill(zk: ZooKeeper): Promise<number>;
  /** Returns the number of nodes below `BULK` that it has read. */
  read(zk: ZooKeeper): Promise<number>;
  /** The only recipe that gets this transfer, because it is expensive. Default: all recipes. */
  readonly onlyFor?: string;
}

/** The link needs 23 s for these nodes, which is longer than a lock lasts without a response. */
async function createLargeNodes(zk: ZooKeeper): Promise<number> {
  const children = 10;
  const data = Buffer.alloc(50_000);
  for (const parent of PARENTS) {
    await zk.create(parent);
    await Promise.all(Array.from({ length: children }, (_, index) => zk.create(`${parent}/n${index}`, data)));
  }
  return PARENTS.length * (1 + children);
}

/** Long names make large listings out of few nodes. The link needs 12 s for these. */
async function createLargeListings(zk: ZooKeeper): Promise<number> {
  const [parents, children] = [60, 50];
  const prefix = "n".repeat(1000);
  for (let parent = 0; parent < parents; parent++) {
    const tx = zk.multi();
    tx.create(`${BULK}/p${parent}`);
    for (let child = 0; child < children; child++) tx.create(`${BULK}/p${parent}/${prefix}${child}`);
    await tx.commit();
  }
  return parents * (1 + children);
}

const TRANSFERS: Readonly<Record<string, Transfer>> = {
  TreeCache: {
    fill: createLargeNodes,
    async read(zk) {
      const cache = await new TreeCache(zk, BULK).start();
      const nodes = cache.size - 1;
      await cache.close();
      return nodes;
    },
  },
  getChildrenWithData: {
    fill: createLargeNodes,
    async read(zk) {
      const lists = await Promise.all(PARENTS.map((parent) => zk.getChildrenWithData(parent)));
      return lists.reduce((nodes, { children }) => nodes + 1 + children.length, 0);
    },
  },
  // A scan reads no data, so only names can fill the link.
  changes: {
    fill: createLargeListings,
    async read(zk) {
      let nodes = 0;
      for await (const change of changes(zk, BULK, { since: 0 })) {
        if (change.type === "caughtUp") break;
        if (change.path !== BULK) nodes++;
      }
      return nodes;
    },
    onlyFor: "Mutex",
  },
};

export function bulkChecks(entry: AnyEntry): Check[] {
  return Object.entries(TRANSFERS)
    .filter(([, { onlyFor = entry.name }]) => onlyFor === entry.name)
    .flatMap(([name, transfer]) =>
      [true, false].map((extensions) => ({
        id: `neighbour: bulk ${name}, ${extensions ? "with" : "without"} extensions`,
        title: "keeps its locks, and its calls wait only briefly",
        run: (scenario: Scenario) => checkTransfer(scenario, transfer, extensions),
      })),
    );
}

async function checkTransfer(scenario: Scenario, transfer: Transfer, extensions: boolean): Promise<void> {
  const { server } = scenario;
  const { clock } = server.clientOptions;
  const writer = await server.connect();
  await writer.create(BULK);
  const nodes = await transfer.fill(writer);
  await Holder.run(scenario, { route: NETWORK_PROFILES.narrow.route(0, 1), extensions }, async (holder) => {
    const { zk } = holder;
    let isTransferring = true;
    let slowestMs = 0;
    const repeat = async (step: () => Promise<unknown>): Promise<void> => {
      while (isTransferring) await step().then(() => scenario.sleep(CALL_PAUSE_MS));
    };
    const timeCall = async (): Promise<void> => {
      const startMs = clock.monotonicMs();
      await zk.exists("/");
      slowestMs = Math.max(slowestMs, clock.monotonicMs() - startMs);
    };
    const load = async (): Promise<void> => {
      const readNodes = await transfer.read(zk).finally(() => {
        isTransferring = false;
      });
      assert.equal(readNodes, nodes);
    };
    await holder.acquire();
    await holder.keepAllDuring("the transfer", TRANSFER_LIMIT_MS, () =>
      Promise.all([load(), repeat(timeCall), repeat(() => holder.use())]),
    );
    assert.ok(
      slowestMs <= CALL_LIMIT_MS,
      `a call waited for ${Math.round(slowestMs)} ms; the limit is ${CALL_LIMIT_MS} ms`,
    );
  });
}
