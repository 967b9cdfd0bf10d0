/** Rejects unknown options, so that a misspelled name or one from another client library is not silently ignored. */
import { inspect } from "node:util";
import { nearestName } from "@vivarium/core/base";
import type {
  AddWatchOptions,
  CallOptions,
  CreateOptions,
  DeleteOptions,
  MultiCreateOptions,
  ReadOptions,
  ReconfigOptions,
  SetDataOptions,
  VersionOptions,
} from "./call-options.ts";

/** The keys of an options type as a run-time value. Omitting a key is a compile error. */
export type OptionNames<Options> = Readonly<Record<keyof Options, true>>;

const CALL: OptionNames<CallOptions> = { signal: true, timeoutMs: true };
const READ: OptionNames<ReadOptions> = { ...CALL, watch: true };
const VERSION: OptionNames<VersionOptions> = { ...CALL, version: true };
const WRITE_OPTIONS = { idempotent: true, codec: true } as const;
const CREATE: OptionNames<CreateOptions> = {
  ...CALL,
  ...WRITE_OPTIONS,
  mode: true,
  acl: true,
  ttlMs: true,
  protected: true,
  makeParents: true,
  orSet: true,
};

/** The valid options by operation name. Other operations take CallOptions. */
const OPTIONS_BY_OPERATION: Readonly<Record<string, Readonly<Record<string, true>>>> = {
  create: CREATE,
  createContainer: CREATE,
  createTTL: CREATE,
  exists: READ,
  getData: { ...READ, codec: true },
  getChildren: READ,
  delete: { ...VERSION, idempotent: true, guaranteed: true, ifExists: true } satisfies OptionNames<DeleteOptions>,
  setData: { ...VERSION, ...WRITE_OPTIONS } satisfies OptionNames<SetDataOptions>,
  setACL: VERSION,
  "create in a multi": {
    codec: true,
    ...({ mode: true, acl: true, ttlMs: true } satisfies OptionNames<MultiCreateOptions>),
  },
  "setData in a multi": { version: true, codec: true },
  addWatch: { ...CALL, recursive: true, listener: true } satisfies OptionNames<AddWatchOptions>,
  reconfig: {
    ...CALL,
    joining: true,
    leaving: true,
    newMembers: true,
    leader: true,
    fromConfig: true,
  } satisfies OptionNames<ReconfigOptions>,
};

/** Option names from other client libraries, and their equivalents here. */
const SUGGESTIONS: Readonly<Record<string, string>> = {
  ephemeral: "mode: CreateMode.EPHEMERAL",
  sequence: "mode: CreateMode.PERSISTENT_SEQUENTIAL or CreateMode.EPHEMERAL_SEQUENTIAL",
  sequential: "mode: CreateMode.PERSISTENT_SEQUENTIAL or CreateMode.EPHEMERAL_SEQUENTIAL",
  ttl: "ttlMs, with mode: CreateMode.PERSISTENT_WITH_TTL",
  makepath: "makeParents",
  watcher: "watch",
};

/** Returns a message for the first unknown option. `timeout` is the name to suggest for an option called "timeout". */
export function unknownOptionProblem(
  options: object,
  validNames: Readonly<Record<string, true>>,
  timeout: string | undefined,
): string | undefined {
  for (const name in options) {
    if (validNames[name] === true || (options as Record<string, unknown>)[name] === undefined) continue;
    const suggestion = name === "timeout" ? timeout : (SUGGESTIONS[name] ?? nearestName(name, Object.keys(validNames)));
    return `unknown option ${name}; ${suggestion === undefined ? `valid options are ${Object.keys(validNames).join(", ")}` : `use ${suggestion}`}`;
  }
  return undefined;
}

/** Returns a message if a call has an unknown option. */
export function callOptionsProblem(op: string, options: object): string | undefined {
  return unknownOptionProblem(options, OPTIONS_BY_OPERATION[op] ?? CALL, "timeoutMs");
}

/**
 * Validates the options object of a recipe's constructor or method.
 * @param name The class or method, for the message.
 * @throws TypeError if `options` is not an object of options, or has an unknown one
 */
export function checkOptions(name: string, options: unknown, validNames: Readonly<Record<string, true>>): void {
  if (typeof options !== "object" || options === null || Array.isArray(options) || options instanceof AbortSignal) {
    const actual = options instanceof AbortSignal ? "an AbortSignal" : inspect(options, { depth: 0 });
    const example = `{ ${Object.keys(validNames).join(", ")} }`;
    throw new TypeError(`${name}: the options are ${actual}; expected an object with any of ${example}`);
  }
  // An AbortController is a valid `{ signal }`, although its `abort` method is enumerable.
  if (options instanceof AbortController && "signal" in validNames) return;
  const problem = unknownOptionProblem(options, validNames, "timeoutMs" in validNames ? "timeoutMs" : undefined);
  if (problem !== undefined) throw new TypeError(`${name}: ${problem}`);
}
