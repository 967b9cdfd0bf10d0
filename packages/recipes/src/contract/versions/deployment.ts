/** Runs two versions of an application side by side, as in a rolling deployment. */
import assert from "node:assert/strict";
import { setMaxListeners } from "node:events";
import { inspect } from "node:util";
import { type DataCodec, type StandardSchema, schema, type ZooKeeper } from "@vivarium/client";
import { ENTRIES } from "../entries/index.ts";
import type { ObservedClient } from "../observed-client.ts";
import { runCheck, type Scenario } from "../scenario.ts";

/** The longest virtual time that a case may take. */
const CASE_LIMIT_MS = 900_000;
const MAX_REPLIES = 20_000;
const POLL_MS = 50;
/** Long enough for the server to delete an empty container or an expired TTL node. */
export const CONTAINER_CHECK_MS = 125_000;

/** Something that two versions disagree on. */
export interface VersionCase<Setting = unknown> {
  /** What differs, such as "limit". */
  readonly differs: string;
  /** The case runs twice, so that each setting is the old one once. */
  readonly settings: readonly [Setting, Setting];
  /** Uses both versions, lets the old one leave, and checks the state after that. */
  run(deployment: Deployment<Setting>): Promise<void>;
}

export function versionCase<const Setting>(
  differs: string,
  settings: readonly [Setting, Setting],
  run: (deployment: Deployment<Setting>) => Promise<void>,
): VersionCase {
  return { differs, settings, run };
}

/** One process. The case fails if it reports an error that the case does not expect. */
export class Version<Setting> {
  readonly zk: ZooKeeper;
  readonly setting: Setting;
  /** The errors that were logged or passed to `onError`, and not yet expected. */
  readonly reports: string[];
  readonly #shutdown = new AbortController();
  readonly #runs: Promise<unknown>[] = [];

  constructor({ zk, reports }: ObservedClient, setting: Setting) {
    this.zk = zk;
    this.setting = setting;
    this.reports = reports;
    setMaxListeners(0, this.#shutdown.signal);
  }

  get hasLeft(): boolean {
    return this.#shutdown.signal.aborted;
  }

  readonly onError = (error: unknown): void => void this.reports.push(String(error));

  /** Runs `work` until the process leaves. A rejection counts as a report. */
  keepRunning(work: (options: { signal: AbortSignal }) => Promise<unknown>): void {
    this.#runs.push(work({ signal: this.#shutdown.signal }).catch(this.onError));
  }

  /** Asserts that the process has reported errors since the last call, and that each one matches all `parts`. */
  expectReports(...parts: Part[]): void {
    assert.notEqual(this.reports.length, 0, "the versions disagree, but nothing was reported");
    for (const report of this.reports.splice(0)) assertSays(report, parts);
  }

  /** Shuts the process down gracefully. */
  async leave(): Promise<void> {
    this.#shutdown.abort();
    await Promise.all(this.#runs);
    await this.zk.close();
  }
}

/** A text that a message must contain. */
type Part = string | RegExp;

function assertSays(message: string, parts: readonly Part[]): void {
  for (const part of parts) {
    const isFound = typeof part === "string" ? message.includes(part) : part.test(message);
    assert.ok(isFound, `the error does not say ${inspect(part)}: ${message}`);
  }
}

/** Asserts that a call rejects with an error that matches all `parts`. */
export async function expectRejection(call: Promise<unknown>, ...parts: Part[]): Promise<void> {
  const message = await call.then(() => assert.fail("the versions disagree, but the call resolved"), String);
  assertSays(message, parts);
}

/** The members are bound, so that a case can destructure them. */
export interface Deployment<Setting> {
  readonly old: Version<Setting>;
  readonly next: Version<Setting>;
  readonly both: readonly [Version<Setting>, Version<Setting>];
  /** The virtual wall-clock time. */
  nowMs(): number;
  sleep(ms: number): Promise<void>;
  /** Waits for a condition. Fails after `limitMs`, by default 10 s. */
  until(condition: () => boolean, limitMs?: number): Promise<void>;
}

async function deploy<Setting>(
  scenario: Scenario,
  settings: readonly [Setting, Setting],
): Promise<Deployment<Setting>> {
  const start = async (setting: Setting) => new Version((await scenario.connect()).observed, setting);
  const [old, next] = [await start(settings[0]), await start(settings[1])];
  return {
    old,
    next,
    both: [old, next],
    nowMs: () => scenario.server.clientOptions.clock.wallMs(),
    sleep: (ms) => scenario.sleep(ms),
    async until(condition, limitMs = 10_000) {
      for (let waitedMs = 0; !condition(); waitedMs += POLL_MS) {
        assert.ok(waitedMs < limitMs, `no progress: this condition never became true: ${condition}`);
        await scenario.sleep(POLL_MS);
      }
    },
  };
}

/** Runs a case on a new server, with its first setting as the old one. */
export function runVersionCase(recipe: string, { differs, settings, run }: VersionCase): Promise<void> {
  const entry = ENTRIES.find(({ name }) => name.split(" ")[0] === recipe) ?? assert.fail(`${recipe} has no entry`);
  return runCheck(entry, {
    id: "two versions",
    title: differs,
    async run(scenario) {
      scenario.maxReplies = MAX_REPLIES;
      const deployment = await deploy(scenario, settings);
      const outcome = await scenario.settle(() => run(deployment), CASE_LIMIT_MS);
      if (outcome.state === "rejected") throw outcome.error;
      assert.equal(outcome.state, "resolved", "no progress: a call is still pending");
      assert.ok(deployment.old.hasLeft, "the case must let the old version leave");
      await scenario.complete("the shutdown", () => deployment.next.leave());
      for (const { reports } of deployment.both) assert.deepEqual(reports, [], "unexpected errors were reported");
    },
  });
}

export type Fields = Readonly<Record<string, number>>;

/** Two schemas, by their required field. Each rejects the values of the other. */
export const RENAMED_FIELD = ["size", "sizeBytes"] as const;

/** Returns a schema that requires one field, and keeps all others. */
export function requiring(field: string): StandardSchema<unknown, Fields> {
  const validate = (value: unknown) =>
    field in Object(value) ? { value: value as Fields } : { issues: [{ path: [field], message: "is required" }] };
  return { "~standard": { version: 1, vendor: "contract", validate } };
}

export const codecOf = ({ setting }: Version<string>): DataCodec<Fields> => schema(requiring(setting));

/** Returns a value that only the schema of this version accepts. */
export const valueFrom = ({ setting }: Version<string>): Fields => ({ [setting]: 1 });

/** What a version must say about a value that its schema rejects. */
export const schemaError = ({ setting }: Version<string>): Part[] => ["CodecError", `${setting}: is required`];
