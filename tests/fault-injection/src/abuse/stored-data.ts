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

/** The text before the sequence number, in the node names of all recipes and their formats. */
const RECIPE_NAMES = [
  ...["lease-", "lock-", "__lock__", "__rlock__", "__READ__", "__WRIT__", "latch-", "leader-lock-", "member-"],
  ...["queue-", "entry-100-", "qn-"],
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
  "a forged quota": () => [
    { path: QUOTA },
    { path: `${QUOTA}/zookeeper_limits`, data: `count=1000000,bytes=-1${fill(",count=1000000", LARGE)}` },
    { path: `${QUOTA}/zookeeper_stats`, data: "count=0,bytes=0" },
  ],
  "long ACLs": () => [
    { ...folder("digest"), acl: longAcl("digest", (i) => `${i}:x`) },
    { ...folder("ip"), acl: longAcl("ip", (i) => `10.0.${i >> 8}.${i & 255}`) },
    ...times(8, (n) => node(`ip/${n}`, { acl: longAcl("ip", (i) => `::${n}:${i.toString(16)}/128`) })),
  ],
  "large values": () =>
    times(40, (i) => ({ ...node(`${i}`, { data: fill(i % 2 ? "\x01" : "€", LARGE) }), isRead: i < 2 })),
  "forged names of recipe nodes": () =>
    RECIPE_NAMES.flatMap((text, kind) => {
      const isEntry = kind >= RECIPE_NAMES.indexOf("queue-");
      const names = ["1", "-", "|", "a", "retry-1-", text].map((unit) => {
        return isEntry ? `${text}|${fill(unit, 100_000)}|` : `${fill(unit, 100_000)}-${text}`;
      });
      const mode = isEntry ? CreateMode.PERSISTENT : EPHEMERAL;
      // The data is the limit of a semaphore.
      return [
        folder(`${kind}`, "1"),
        ...[isEntry ? text : `a-${text}`, ...names].map((name, i) => node(`${kind}/${name}${sequence(i)}`, { mode })),
      ];
    }),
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
      ...times(80, (i) => node(`jobs-dead/dead-${sequence(i)}`, { data })),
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
