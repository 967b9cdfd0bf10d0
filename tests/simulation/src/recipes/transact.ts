/** Optimistic transaction workloads: no update is lost or applied twice, and no callback's torn read has an effect. */
import { zxidHex } from "@vivarium/core/protocol";
import { type OptimisticTransaction, transact as transactOn } from "@vivarium/recipes";
import { violation } from "../checkers/violation.ts";
import { dataAt } from "./cache-test.ts";
import { checkOutcomes, recordOutcome } from "./outcomes.ts";
import { PlannedError, type RecipeTest, uniqueName } from "./recipe-test-types.ts";
import { drawTimeout } from "./waiting.ts";

const readNumber = async (tx: OptimisticTransaction, path: string): Promise<number> =>
  Number.parseInt(String((await tx.get(path))?.data), 10) || 0;

const COUNT = "/play/count";

export const transact: RecipeTest = {
  setupPaths: [COUNT],
  run: (context) => {
    const id = uniqueName(context);
    const increment = async (tx: OptimisticTransaction): Promise<void> => {
      tx.setData(COUNT, `${(await readNumber(tx, COUNT)) + 1} ${id}`);
    };
    return recordOutcome(context, id, (options) => transactOn(context.zk, increment, options));
  },
  check: (committedHistory, results) => {
    const applied = new Set<string>();
    let last = 0;
    for (const { zxid, effects } of committedHistory.transactions) {
      for (const effect of effects) {
        if (effect.kind !== "setData" || effect.path !== COUNT) continue;
        const [count = "", id = ""] = effect.data.split(" ");
        const message = `0x${zxidHex(zxid)} counts ${count} for ${id}, after ${last}`;
        if (Number(count) !== last + 1) committedHistory.report(violation("no count is lost", message, COUNT));
        if (applied.has(id)) committedHistory.report(violation("nothing is counted twice", message, COUNT));
        applied.add(id);
        last = Number(count);
      }
    }
    checkOutcomes(committedHistory, results, { path: COUNT, applied });
  },
};

const DEBIT = "/play/debit";
const CREDIT = "/play/credit";

/** Two accounts always add up to zero. The callback throws if they do not, or on purpose after it has written. */
export const transactThrowing: RecipeTest = {
  setupPaths: [DEBIT, CREDIT],
  run: async (context) => {
    const { zk, rng, sleep, fail } = context;
    const tornRead = new Error("the accounts do not add up");
    const transfer = async (tx: OptimisticTransaction): Promise<void> => {
      const debit = await readNumber(tx, DEBIT);
      await sleep(rng.ms(0, 30));
      const credit = await readNumber(tx, CREDIT);
      if (debit + credit !== 0) throw tornRead;
      tx.setData(DEBIT, `${debit - 1}`);
      if (rng.chance(0.1)) throw new PlannedError("a transaction's callback fails after its first write");
      tx.setData(CREDIT, `${credit + 1}`);
      if ((await readNumber(tx, CREDIT)) !== credit + 1) fail("a transaction does not read its own write");
    };
    try {
      await transactOn(zk, transfer, { timeoutMs: drawTimeout(context) });
    } catch (error) {
      if (error !== tornRead) throw error;
      fail("transact rejected with the error of a callback that had a torn read");
    }
  },
  check: ({ transactions, model, report }) => {
    for (const { zxid } of transactions) {
      const [debit, credit] = [DEBIT, CREDIT].map((path) => Number(dataAt(model, path, zxid) ?? 0));
      const message = `at 0x${zxidHex(zxid)} the accounts hold ${debit} and ${credit}`;
      if (Number(debit) + Number(credit) !== 0) report(violation("a transaction is atomic", message, DEBIT, CREDIT));
    }
  },
};

const RECREATED = "/play/recreated";

/**
 * Clients delete and re-create the node that transactions write, so that its version is usually 0 again.
 *
 * The servers check only versions, so a commit that is already in flight can overwrite the new node. A commit that is
 * sent after a reconnection must not overwrite a node that was re-created before that reconnection.
 */
export const transactRecreated: RecipeTest = {
  setupPaths: [RECREATED],
  run: async (context) => {
    const { zk, rng, committedHistory, recordResult } = context;
    if (rng.chance(0.6)) return zk.multi().delete(RECREATED).create(RECREATED).commit();
    const id = uniqueName(context);
    let { connects } = zk.counters;
    const unsubscribe = zk.onSessionEvent(({ type }) => {
      // After a process pause, a client also reports "connected" on the connection that it had.
      if (type !== "connected" || zk.counters.connects === connects) return;
      connects = zk.counters.connects;
      recordResult(`${id} ${committedHistory.lastZxid}`);
    });
    const overwrite = async (tx: OptimisticTransaction): Promise<void> => {
      const node = await tx.get(RECREATED);
      await context.maybeStall();
      tx.setData(RECREATED, `${id} ${node?.stat.czxid}`);
    };
    return transactOn(zk, overwrite).finally(unsubscribe);
  },
  check: ({ transactions, report }, results) => {
    const reconnections = [...results].map((entry) => entry.split(" "));
    let createdAt = 0;
    for (const { zxid, effects } of transactions) {
      for (const effect of effects) {
        if (effect.path === RECREATED && effect.kind === "create") createdAt = zxid;
        if (effect.path !== RECREATED || effect.kind !== "setData") continue;
        const [id, readCzxid] = effect.data.split(" ");
        if (Number(readCzxid) === createdAt) continue;
        const isAfterReconnection = reconnections.some(
          ([reconnectedId, at]) => reconnectedId === id && createdAt <= Number(at) && Number(at) < zxid,
        );
        const message = `0x${zxidHex(zxid)} overwrites the node of 0x${zxidHex(createdAt)}, which ${id} did not read`;
        if (isAfterReconnection) report(violation("a resent commit overwrites no re-created node", message, RECREATED));
      }
    }
  },
};
