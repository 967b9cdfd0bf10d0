/** Rejects unknown options, so that a misspelled name or one from another client library is not silently ignored. */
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
export type Names<Options> = Readonly<Record<keyof Options, true>>;

const CALL: Names<CallOptions> = { signal: true, timeoutMs: true };
const READ: Names<ReadOptions> = { ...CALL, watch: true };
const VERSION: Names<VersionOptions> = { ...CALL, version: true };
const SAFE = { idempotent: true, codec: true } as const;
const CREATE: Names<CreateOptions> = {
  ...CALL,
  ...SAFE,
  mode: true,
  acl: true,
  ttlMs: true,
  protected: true,
  makeParents: true,
  orSet: true,
};

/** The valid options by operation name. Other operations take CallOptions. */
const OF_CALLS: Readonly<Record<string, Readonly<Record<string, true>>>> = {
  create: CREATE,
  createContainer: CREATE,
  createTTL: CREATE,
  exists: READ,
  getData: { ...READ, codec: true },
  getChildren: READ,
  delete: { ...VERSION, idempotent: true, guaranteed: true, ifExists: true } satisfies Names<DeleteOptions>,
  setData: { ...VERSION, ...SAFE } satisfies Names<SetDataOptions>,
  setACL: VERSION,
  "create in a multi": {
    codec: true,
    ...({ mode: true, acl: true, ttlMs: true } satisfies Names<MultiCreateOptions>),
  },
  "setData in a multi": { version: true, codec: true },
  addWatch: { ...CALL, recursive: true, listener: true } satisfies Names<AddWatchOptions>,
  reconfig: {
    ...CALL,
    joining: true,
    leaving: true,
    newMembers: true,
    leader: true,
    fromConfig: true,
  } satisfies Names<ReconfigOptions>,
};

/** Option names from other client libraries, and their equivalents here. */
const MEANT: Readonly<Record<string, string>> = {
  ephemeral: "mode: CreateMode.EPHEMERAL",
  sequence: "mode: CreateMode.PERSISTENT_SEQUENTIAL or CreateMode.EPHEMERAL_SEQUENTIAL",
  sequential: "mode: CreateMode.PERSISTENT_SEQUENTIAL or CreateMode.EPHEMERAL_SEQUENTIAL",
  ttl: "ttlMs, with mode: CreateMode.PERSISTENT_WITH_TTL",
  makepath: "makeParents",
  watcher: "watch",
};

/** Returns a message for the first unknown option. `timeout` is the name to suggest for an option called "timeout". */
export function namesProblem(
  options: object,
  known: Readonly<Record<string, true>>,
  timeout: string,
): string | undefined {
  for (const name in options) {
    if (known[name] === true || (options as Record<string, unknown>)[name] === undefined) continue;
    const meant = name === "timeout" ? timeout : (MEANT[name] ?? nearestName(name, Object.keys(known)));
    return `unknown option ${name}; ${meant === undefined ? `valid options are ${Object.keys(known).join(", ")}` : `use ${meant}`}`;
  }
  return undefined;
}

/** Returns a message if a call has an unknown option. */
export function callOptionsProblem(op: string, options: object): string | undefined {
  return namesProblem(options, OF_CALLS[op] ?? CALL, "timeoutMs");
}
