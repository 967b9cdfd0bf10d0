// Runs a list of operations on two fresh servers. Compares the results after each step, and the final state at the end.

import { Comparer } from "./compare.mjs";
import { Executor } from "./executor.mjs";
import { contents, logOf } from "./final-state.mjs";
import { weightOf } from "./generate.mjs";
import { Resumptions } from "./resumptions.mjs";
import { internalRequests } from "./scenarios.mjs";
import { start } from "./servers.mjs";

/** Starts both servers. The JVM starts slowly, so callers should request the next pair early. */
export async function startPair(names, settings) {
  const servers = await Promise.all(names.map((name) => start(name, settings)));
  return {
    settings,
    servers: servers.map(({ server }) => server),
    remove: () => Promise.all(servers.map((each) => each.remove())),
  };
}

/** One run of a list of operations on both servers. */
class Comparison {
  #servers;
  /** @type {import("./servers.mjs").Settings} */
  #settings;
  #comparer;
  #executors;
  #difference;
  operations = 0;

  constructor({ servers, settings = {}, comparer }) {
    this.#servers = servers;
    this.#settings = settings;
    this.#comparer = comparer;
    this.#executors = servers.map(({ port, dataDir }) => {
      const resumptions = this.#settings.role === "leader" ? Resumptions.in(dataDir) : undefined;
      return new Executor(port, { readOnly: this.#isReader, resumptions });
    });
  }

  get #isReader() {
    return this.#settings.role === "reader";
  }

  /** The first difference that is not accepted. */
  get difference() {
    return this.#difference;
  }

  /** Executes steps until the first difference. */
  async execute(steps, firstIndex = 0) {
    for (const [i, step] of steps.entries()) {
      const index = firstIndex + i;
      this.#compare(index, step, await Promise.all(this.#executors.map((executor) => executor.execute(step))));
      this.operations += weightOf(step);
      this.#compare(index, { kind: "server exited" }, this.#servers.map(exitOutputOf));
      if (this.#difference) return;
    }
  }

  /** Compares the final state and stops the servers. */
  async finish(index) {
    this.#compare(
      index,
      { kind: "last events" },
      await Promise.all(this.#executors.map((executor) => executor.finish())),
    );
    await this.#compareStates(index, (server, { normalizer }) => contents(server, normalizer, this.#settings));
    const lastZxids = this.#executors.map(({ lastZxid }) => lastZxid);
    const isMixed = new Set(this.#servers.map(({ name }) => name)).size > 1;
    if (isMixed && !this.#isReader && !this.#difference) await this.execute(internalRequests, index);
    await Promise.all(this.#servers.map((server) => server.stop()));
    await this.#compareStates(index, (server, { normalizer }, i) => logOf(server.dataDir, normalizer, lastZxids[i]));
  }

  disconnect() {
    for (const executor of this.#executors) executor.disconnect();
  }

  async #compareStates(index, readState) {
    if (this.#difference) return;
    const states = await Promise.all(this.#servers.map((server, i) => readState(server, this.#executors[i], i)));
    for (const name of Object.keys(states[0])) {
      this.#compare(
        index,
        { kind: "final", name },
        states.map((state) => state[name]),
      );
    }
  }

  #compare(index, step, results) {
    const [left, right] = results;
    if (this.#difference) return;
    const difference = this.#comparer.compare(step, left, right);
    if (difference) this.#difference = { index, step, ...difference, answers: [left, right] };
  }
}

/**
 * Returns the end of a server's output if it has exited, or an empty string.
 * @param {import("@vivarium/test-support/processes").ServerProcess} server
 */
const exitOutputOf = (server) => (server.ended ? server.output.slice(-3000) : "");

/**
 * @param {{steps: import("./executor.mjs").Operation[], pair: Awaited<ReturnType<typeof startPair>>, comparer?: Comparer}} options
 * @returns {Promise<{operations: number, difference?: {index: number, step: object, at: string, left: any, right: any,
 *   signature: string, answers: [any, any]}}>} up to the first difference that is not accepted
 */
export async function compareServers({ steps, pair, comparer = new Comparer() }) {
  const comparison = new Comparison({ ...pair, comparer });
  try {
    await comparison.execute(steps);
    if (!comparison.difference) await comparison.finish(steps.length);
    return { operations: comparison.operations, difference: comparison.difference };
  } finally {
    comparison.disconnect();
  }
}
