/** Data that any client can store, and that is costly to read. */
import { type ACL, CreateMode, OPEN_ACL_UNSAFE, Perms } from "@vivarium/core/protocol";
import type { CreateOptions } from "@vivarium/test-support";
import type { CheckingClient } from "@vivarium/test-support/processes";
import { times } from "./attacker.ts";

/** The parent of all stored data. */
export const ROOT = "/stored";
const QUOTA = `/zookeeper/quota${ROOT}`;

export interface StoredNode extends CreateOptions {
  readonly path: string;
  /** Whether the readers request this path. They always request `ROOT`. */
  readonly isRead?: boolean;
}

/** Data that has been stored. */
export interface Stored {
  readonly nodes: readonly StoredNode[];
  /** The paths that the readers request. */
  readonly paths: readonly string[];
  /** The session that has created the nodes. */
  readonly owner: CheckingClient;
  /** A session that outlasts the owner. */
  readonly watcher: CheckingClient;
}

const EPHEMERAL = CreateMode.EPHEMERAL;
/** A name or a value of this size still fits into a request. */
const LARGE = 1_000_000;
const WIDE = 50_000;

const sequence = (n: number) => String(n).padStart(10, "0");
const folder = (name: string, data = ""): StoredNode => ({ path: `${ROOT}/${name}`, data, isRead: true });
const node = (name: string, options: CreateOptions = {}): StoredNode => ({ path: `${ROOT}/${name}`, ...options });
const fill = (unit: string, bytes: number) => unit.repeat(Math.floor(bytes / Buffer.byteLength(unit)));

/** The entry that grants access is last, so that a check reads all others. */
function longAcl(scheme: string, idOf: (index: number) => string): ACL[] {
  return [...times(30_000, (i) => ({ perms: Perms.ALL, id: { scheme, id: idOf(i) } })), ...OPEN_ACL_UNSAFE];
}

/**
 * Returns a folder for each text that a recipe puts before the sequence number. Its first child is genuine, and the
 * others have long runs of the characters that a parser looks for.
 */
function forgedNames(kind: "contenders" | "entries", ...texts: string[]): StoredNode[] {
  const mode = kind === "entries" ? CreateMode.PERSISTENT : EPHEMERAL;
  return texts.flatMap((text) => {
    const runs = ["1", "-", kind === "entries" ? "retry-1-" : text].map((unit) => fill(unit, 100_000));
    const names =
      kind === "entries"
        ? [text, ...runs.map((run) => `${text}|${run}|`)]
        : ["a", ...runs].map((run) => `${run}-${text}`);
    // The data is the limit of a semaphore.
    return [folder(text, "1"), ...names.map((name, i) => node(`${text}/${name}${sequence(i)}`, { mode }))];
  });
}

const quota = (limits: string, stats: string): StoredNode[] => [
  { path: QUOTA },
  { path: `${QUOTA}/zookeeper_limits`, data: limits },
  { path: `${QUOTA}/zookeeper_stats`, data: stats },
];

/** JSON that is slow to parse, takes much memory, or overflows the stack of a recursive function. */
const costlyJson = (bytes: number): string[] => [
  `[${fill("{},", bytes)}0]`,
  fill("[", bytes / 2) + fill("]", bytes / 2),
  `{${times(bytes / 12, (i) => `"${i}":0`)}}`,
  fill("9", bytes),
  // With one such character, a string takes two bytes for each.
  `"€${fill("x", bytes)}"`,
];

/** Each function returns nodes in an order in which they can be created. */
export const STORED_DATA: Readonly<Record<string, () => StoredNode[]>> = {
  "long names": () => [
    ...["1", "a", "-", "€", "%", '"', " "].map((unit) => node(`a${fill(unit, LARGE)}`, { mode: EPHEMERAL })),
    folder(fill("b", LARGE / 2)),
    // This one fits into a URL. It is repeated in the path of each child.
    folder(fill("c", 15_000)),
    ...times(1000, (i) => node(`${fill("c", 15_000)}/${i}`)),
  ],
  // V8 hashes a string of more than 16,383 characters by its length alone.
  "names with one hash": () =>
    times(2000, (i) => node(`${fill("a", 16_500)}-lock-${sequence(i)}`, { mode: EPHEMERAL })),
  "ACLs with one hash": () =>
    times(2000, (i) => {
      const id = { scheme: "digest", id: `${fill("a", 16_500)}:${sequence(i)}` };
      return node(`${i}`, { acl: [{ perms: Perms.ALL, id }, ...OPEN_ACL_UNSAFE] });
    }),
  "a wide folder": () => times(WIDE, (i) => node(`${(i * 7919) % WIDE}`)),
  "a wide folder of lock nodes": () => times(WIDE, (i) => node(`${i}-lock-${sequence(WIDE - i)}`, { mode: EPHEMERAL })),
  "a deep path": () => times(3000, (i) => ({ path: ROOT + "/a".repeat(i + 1), isRead: i === 2999 })),
  "ephemerals below a deep path": () => [
    ...times(2000, (i) => ({ path: ROOT + "/a".repeat(i + 1), isRead: i === 1999 })),
    ...times(8000, (i) => node(`${"a/".repeat(2000)}${i}`, { mode: EPHEMERAL })),
  ],
  "many ACLs": () =>
    times(30_000, (n) => {
      const acl = times(15, (i) => ({ perms: Perms.ALL, id: { scheme: "ip", id: `${n.toString(16)}::${i}` } }));
      return node(`${n}`, { acl: [...acl, ...OPEN_ACL_UNSAFE] });
    }),
  "forged quota limits": () => quota(`count=1000000,bytes=-1${fill(",count=1000000", LARGE)}`, "count=0,bytes=0"),
  "forged quota statistics": () => quota("count=1000000,bytes=-1", `count=0,bytes=0,${times(64, (i) => `k${i}=1`)}`),
  "long ACLs": () => [
    { ...folder("digest"), acl: longAcl("digest", (i) => `${i}:x`) },
    { ...folder("ip"), acl: longAcl("ip", (i) => `10.0.${i >> 8}.${i & 255}`) },
    ...times(8, (n) => node(`ip/${n}`, { acl: longAcl("ip", (i) => `::${n}:${i.toString(16)}/128`) })),
  ],
  "large values": () =>
    times(40, (i) => ({ ...node(`${i}`, { data: fill(i % 2 ? "\x01" : "€", LARGE) }), isRead: i < 2 })),
  "forged names of leases": () => forgedNames("contenders", "lease-"),
  "forged names of contenders": () =>
    forgedNames(
      "contenders",
      "lock-",
      "__lock__",
      "__rlock__",
      "__READ__",
      "__WRIT__",
      "latch-",
      "leader-lock-",
      "member-",
    ),
  "forged names of queue entries": () => forgedNames("entries", "queue-", "entry-100-", "qn-"),
  "forged values of recipe nodes": () =>
    ["lease-", "latch-", "member"].flatMap((text) => [
      folder(text, fill("9", LARGE)),
      ...costlyJson(LARGE).map((data, i) => node(`${text}/a-${text}${sequence(i)}`, { data, mode: EPHEMERAL })),
    ]),
  "forged dead letters": () => {
    const data = `{"rank":0,"attempts":1,"prefix":"queue-","error":"€${fill("x", LARGE)}"}\n`;
    return [
      folder("jobs"),
      node(`jobs/queue-${sequence(0)}`),
      node("jobs-dead"),
      ...times(100, (i) => node(`jobs-dead/dead-${sequence(i)}`, { data })),
    ];
  },
  "forged headers of dead letters": () =>
    ["rank", "id", "prefix", "error"].flatMap((field) => [
      folder(field),
      ...["entries", "taken", "dead"].map((name) => node(`${field}/${name}`)),
      ...costlyJson(LARGE).map((json, i) => {
        const data = `{"rank":0,"attempts":1,"prefix":"entry-100-","error":"","${field}":${json}}\n`;
        return node(`${field}/dead/dead-${sequence(i)}`, { data });
      }),
    ]),
  "forged shards": () =>
    times(1200, (i) => `shard-${sequence(i)}`).flatMap((shard) =>
      ["", "/entries", "/taken", `/entries/entry-100-${sequence(0)}`].map((name) => node(shard + name)),
    ),
  "forged service instances": () =>
    [60_000, LARGE].flatMap((bytes) =>
      ["payload", "address", "uriSpec"].flatMap((field) => {
        const name = `${field}-${bytes}`;
        const instances = costlyJson(bytes).map((json, id) => {
          const data = `{"name":"${name}","id":"${id}","serviceType":"DYNAMIC","payload":null,"${field}":${json}}`;
          return node(`${name}/${id}`, { data, mode: EPHEMERAL });
        });
        return [folder(name), ...instances];
      }),
    ),
};
