import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { ErrorCode, OpCode, ReconfigRequest, Role } from "@vivarium/core/protocol";
import type { SeededRandom } from "@vivarium/core/runtime";
import {
  CheckingClient,
  ConnectionLost,
  type EnsembleMember,
  type ProcessEnsemble,
} from "@vivarium/test-support/processes";
import { EnsembleLoad } from "../ensemble-load.ts";
import type { FloodShape } from "../flood.ts";
import { pickOne } from "../harness.ts";
import { joining } from "../membership-changes.ts";
import { InvariantViolation, LostWrite } from "../reconcile.ts";
import { membershipOf, readMembership } from "../reconfig-crash.ts";
import { memberEntryOf } from "../reconfigurable-ensemble.ts";
import { dataDirectoriesOf, dataLogDirOf, syncFileSystem } from "./volumes.ts";

const DEADLINE_MS = 120_000;
const RETRY_MS = 10;
/** Log lines that report damage. A torn end of the log is not damage. */
const DAMAGE = / ERROR | WARN .*(corrupt|damaged|not usable|repair|digest)/;

/** The servers and clients of the power-loss test, and the checks after a cut. */
export class Cluster {
  readonly ensemble: ProcessEnsemble;
  readonly load: EnsembleLoad;
  /** The member whose files the test has damaged in this round. */
  damaged: EnsembleMember | null = null;
  /** The member whose role the test changes in this round. */
  reconfigured: EnsembleMember | null = null;
  /** Additional settings for the next starts. */
  settings: Readonly<Record<string, string>> = {};
  readonly #random: SeededRandom;
  readonly #failure: AbortController;
  /** The clients that a situation has added to the load. */
  readonly #clients: Promise<void>[] = [];
  #stopsClients = false;
  #acknowledgedConfigVersion = 0;

  /** @param failure Is aborted with a violation that is found in the background. No server starts after that. */
  constructor(ensemble: ProcessEnsemble, random: SeededRandom, failure: AbortController) {
    this.ensemble = ensemble;
    this.load = new EnsembleLoad(() => ensemble.members.map(({ port }) => port));
    this.#random = random;
    this.#failure = failure;
  }

  start(member: EnsembleMember): void {
    this.#failure.signal.throwIfAborted();
    const settings = {
      ...this.settings,
      dataLogDir: dataLogDirOf(member),
      snapCount: pickOne(this.#random, 400, 1000),
      preAllocSize: pickOne(this.#random, 300, 4096),
      "snapshot.compression.method": pickOne(this.#random, "", "", "gz", "snappy"),
    };
    const onLine = (line: string) => {
      if (member === this.damaged || !DAMAGE.test(line)) return;
      this.#failure.abort(new InvariantViolation(`server ${member.id} reported a problem: ${line}`));
    };
    this.ensemble.start(member.id, { settings, onLine });
  }

  /** Starts those of the members that are down, and waits until they serve clients. */
  async startAndWait(members: readonly EnsembleMember[]): Promise<void> {
    const down = members.filter(({ process }) => process === null);
    for (const member of down) this.start(member);
    await until("the servers serve clients", () => {
      const exited = members.find(({ process }) => process?.ended);
      if (exited !== undefined) throw new InvariantViolation(`server ${exited.id} exited unexpectedly`);
      return down.every(hasServed);
    });
  }

  /** Writes until `stopClients` is called. Resolves when the first `count` writes are acknowledged. */
  async flood({ port }: EnsembleMember, count: number, shape?: FloodShape): Promise<void> {
    const { flood } = this.load;
    const goal = flood.acknowledged + count;
    this.#addClient(async () => {
      const client = await CheckingClient.connect({ port });
      await flood.write(client, () => this.#stopsClients, shape).finally(() => client.destroy());
    });
    await until(`${count} writes are acknowledged`, () => flood.acknowledged >= goal);
  }

  /** Demotes and promotes a random member until `stopClients` is called. */
  keepReconfiguring(): void {
    const member = pickOne(this.#random, ...this.ensemble.members);
    this.reconfigured = member;
    let requests = 0;
    this.#addClient(() => this.#setRole(member, requests++ % 2 === 0 ? Role.observer : Role.participant));
  }

  async stopClients(): Promise<void> {
    this.#stopsClients = true;
    await Promise.all(this.#clients.splice(0));
    this.#stopsClients = false;
  }

  /**
   * Checks that these servers accept writes, and have the acknowledged writes and the same membership.
   *
   * @throws InvariantViolation
   */
  async check(members = this.ensemble.members): Promise<void> {
    await this.load.waitForNextAck("the restart");
    await until("all servers can be read", () => this.load.check(members).then(() => true));
    if (members.length === 1) return;
    await until("all servers agree on the membership", async () => {
      const versions = (await Promise.all(members.map(readMembership))).map(({ version }) => version);
      if (Math.max(...versions) < this.#acknowledgedConfigVersion) {
        throw new LostWrite(`config versions are ${versions}, but ${this.#acknowledgedConfigVersion} was acknowledged`);
      }
      return new Set(versions).size === 1;
    });
  }

  /** Prepares the next round, which needs three voters and no earlier repair attempts. */
  async reset(): Promise<void> {
    const { damaged, reconfigured } = this;
    if (damaged !== null) {
      if (existsSync(join(damaged.dataDir, "version-2", "repair")))
        throw new InvariantViolation(`server ${damaged.id} serves clients before its repair has finished`);
      for (const directory of dataDirectoriesOf(damaged)) rmSync(join(directory, "quarantine"), { recursive: true });
      await syncFileSystem(damaged);
    }
    if (reconfigured !== null) {
      await until("the observer is promoted", () => this.#setRole(reconfigured, Role.participant));
      await this.check();
    }
    this.damaged = null;
    this.reconfigured = null;
  }

  #addClient(step: () => Promise<unknown>): void {
    const repeat = async () => {
      while (!this.#stopsClients && !this.#failure.signal.aborted) {
        await step().catch(ignoreConnectionLoss);
        await delay(RETRY_MS);
      }
    };
    this.#clients.push(repeat().catch((error) => this.#failure.abort(error)));
  }

  /** Returns whether the change was acknowledged. */
  async #setRole(member: EnsembleMember, role: Role): Promise<boolean> {
    const client = await CheckingClient.connect({ port: pickOne(this.#random, ...this.ensemble.members).port });
    const request = joining(memberEntryOf(member, { role }));
    const reply = await client.request(OpCode.reconfig, ReconfigRequest, request).finally(() => client.destroy());
    if (reply.err !== ErrorCode.OK) return false;
    this.#acknowledgedConfigVersion = membershipOf(reply).version;
    return true;
  }
}

/** Whether the member has served clients since it was started. */
export function hasServed({ process }: EnsembleMember): boolean {
  return process?.output.includes("serving clients") ?? false;
}

/** Retries until `attempt` returns true, also after a connection loss. */
export async function until(description: string, attempt: () => boolean | Promise<boolean>): Promise<void> {
  const deadline = performance.now() + DEADLINE_MS;
  while (!(await Promise.resolve(attempt()).catch(ignoreConnectionLoss))) {
    if (performance.now() > deadline)
      throw new InvariantViolation(`timed out after ${DEADLINE_MS} ms waiting until ${description}`);
    await delay(RETRY_MS);
  }
}

function ignoreConnectionLoss(error: unknown): false {
  if (error instanceof ConnectionLost) return false;
  throw error;
}
