/** What the figures of servers say, each by itself and beside the others'. Each row is one trouble. */
import type { ServerFacts } from "./ask-servers.ts";
import { bytesText, type Finding, OUT_OF_SERVICE_ADVICE, plural, REPAIR_ADVICE } from "./finding.ts";

type Check = (servers: readonly ServerFacts[]) => Finding[];

/** For checks of one server at a time. */
const each =
  (check: (server: ServerFacts) => Finding | undefined): Check =>
  (servers) =>
    servers.flatMap((server) => check(server) ?? []);

/** Of a limit, from where on it is told. */
const NEAR = 0.8;
const SLOW_SYNC_MS = 30;
/** Fewer say little about a disk. */
const ENOUGH_SYNCS = 20;
const CLOCKS_APART_MS = 1000;
const MAX_LAG = 1000;
const ENOUGH_PROPOSALS = 10;

const notServing: Check = each(({ name, view }) => {
  // A member without a known client port was not asked; `examineEnsemble` reports it as unchecked.
  if (view.isServing || view.client === null) return undefined;
  const reason = /^Reason: (.*)$/m.exec(view.problem ?? "")?.[1];
  if (reason !== undefined) {
    const isQuarantined = reason.startsWith("it is quarantined");
    return {
      kind: isQuarantined ? "quarantined" : "out-of-service",
      severity: "error",
      where: name,
      cause: "This server deliberately does not serve, because its data is incomplete or cannot be trusted.",
      evidence: [`${reason}.`],
      remedy: isQuarantined ? REPAIR_ADVICE : OUT_OF_SERVICE_ADVICE,
    };
  }
  return {
    kind: "not-serving",
    severity: "error",
    where: name,
    cause: "This server does not serve.",
    evidence: [`${view.problem ?? view.state}.`],
    remedy:
      "If its process has ended, its log says why. If it runs, it has no quorum: see whether it reaches the others' ports for elections.",
  };
});

const lag: Check = each(({ name, view }) => {
  if (view.lag === null || view.lag < MAX_LAG) return undefined;
  return {
    kind: "lag",
    severity: "warning",
    where: name,
    cause: "This server is behind: its clients read what is old, and it could not lead at once.",
    evidence: [`${plural(view.lag, "transaction")} behind the leader.`],
    remedy: "See whether its disk is slow (below, or iostat), its processor busy, or its line to the leader.",
  };
});

const slowSync: Check = each(({ name, figures }) => {
  const [mean = 0, count = 0, max = 0] = ["avg_fsynctime", "cnt_fsynctime", "max_fsynctime"].map((key) =>
    figures.get(key),
  );
  if (mean < SLOW_SYNC_MS || count < ENOUGH_SYNCS) return undefined;
  return {
    kind: "slow-fsync",
    severity: "warning",
    where: name,
    cause: "The disk of the transaction log is slow, and every write waits for it.",
    evidence: [
      `A sync takes ${Math.round(mean)} ms on average and took ${max} ms at most, in ${plural(count, "sync")}.`,
    ],
    remedy: "Give the log a disk of its own (dataLogDir), one that is fast at syncing: an SSD, not a network volume.",
  };
});

/** Exactly for ours; of Apache's servers only how old the leader's proposals are when they arrive. */
const clocks: Check = (servers) => {
  const remedy = "Let all servers take their time from the same source (chrony, ntpd), and see that it runs.";
  const known = servers.flatMap(({ name, clock }) => (clock === undefined ? [] : [{ name, ...clock }]));
  const [first, ...others] = known.sort((a, b) => a.aheadMs - b.aheadMs);
  const last = others.at(-1);
  if (first !== undefined && last !== undefined) {
    const apartMs = last.aheadMs - first.aheadMs;
    if (apartMs - first.exactToMs - last.exactToMs >= CLOCKS_APART_MS) {
      return [
        {
          kind: "clocks",
          severity: "warning",
          where: `${first.name}, ${last.name}`,
          remedy,
          cause:
            "The clocks of these servers differ, so times of nodes jump when another one leads, and TTL nodes end too early or late.",
          evidence: [`${last.name} is ${Math.round(apartMs)} ms ahead of ${first.name}.`],
        },
      ];
    }
  }
  return servers.flatMap(({ name, clock, figures }): Finding[] => {
    const leastMs = figures.get("min_proposal_latency") ?? 0;
    if (
      clock !== undefined ||
      leastMs < CLOCKS_APART_MS ||
      (figures.get("cnt_proposal_latency") ?? 0) < ENOUGH_PROPOSALS
    )
      return [];
    return [
      {
        kind: "clocks",
        severity: "warning",
        where: name,
        remedy,
        cause: "This server's clock is ahead of the leader's, or the line between them is very slow.",
        evidence: [`Even the fastest proposal seemed to take ${leastMs} ms.`],
      },
    ];
  });
};

const connections: Check = each(({ name, settings, clients, figures }) => {
  const most = Number(settings.get("maxClientCnxns") ?? 0);
  const counts = new Map<string, number>();
  for (const host of clients) counts.set(host, (counts.get(host) ?? 0) + 1);
  const [host, count] = [...counts].sort((a, b) => b[1] - a[1])[0] ?? ["", 0];
  if (most <= 0 || count < NEAR * most) return undefined;
  return {
    kind: "connections",
    severity: "warning",
    where: name,
    cause: `Clients at ${host} have nearly as many connections as one address may have. The next ones are refused.`,
    evidence: [
      `${count} of ${most} (maxClientCnxns) come from ${host}, ${figures.get("num_alive_connections") ?? clients.length} in all.`,
    ],
    remedy:
      "If many clients share that address, raise maxClientCnxns. Otherwise one of them opens sessions and forgets them.",
  };
});

const files: Check = each(({ name, figures }) => {
  const [open = 0, most = 0] = ["open_file_descriptor_count", "max_file_descriptor_count"].map((key) =>
    figures.get(key),
  );
  if (most <= 0 || open < NEAR * most) return undefined;
  return {
    kind: "file-descriptors",
    severity: "warning",
    where: name,
    cause: "The server has nearly as many files and connections open as the system lets it.",
    evidence: [`${open} of ${most}.`],
    remedy: "Raise the limit (LimitNOFILE= for systemd, ulimit -n), and restart the server.",
  };
});

/** Ours tells what it may hold. Of a Java heap a part is garbage at any time, so only a full one says something. */
const memory: Check = each(({ name, figures, environment }) => {
  const ours = figures.get("memory_data_limit_bytes") ?? figures.get("memory_limit_bytes");
  const [free, most, total] = ["free", "max", "total"].map(
    (key) => 1024 ** 2 * Number.parseInt(environment.get(`os.memory.${key}`) ?? "", 10),
  ) as [number, number, number];
  const [used, limit, near] =
    ours === undefined ? [total - free, most, 0.95] : [figures.get("resident_memory_bytes") ?? 0, ours, NEAR];
  if (!(used >= near * limit)) return undefined;
  return {
    kind: "memory",
    severity: "warning",
    where: name,
    cause: "The server's memory is nearly used up.",
    evidence: [`${bytesText(used)} of ${bytesText(limit)}, for ${plural(figures.get("znode_count") ?? 0, "node")}.`],
    remedy:
      ours === undefined
        ? "Give Java a larger heap (-Xmx), or delete nodes: vivarium snapshot summary shows where they are."
        : "Give the machine or its container more memory, or delete nodes: vivarium snapshot summary shows where they are.",
  };
});

/** Each watch costs memory, and an event for many is work that all others wait for. */
const MANY_WATCHES = 1_000_000;

const watches: Check = each(({ name, figures }) => {
  const count = figures.get("watch_count") ?? 0;
  if (count < MANY_WATCHES) return undefined;
  return {
    kind: "watches",
    severity: "warning",
    where: name,
    cause: "Clients have set a great many watches at this server.",
    evidence: [
      `${plural(count, "watch", "watches")} of ${plural(figures.get("num_alive_connections") ?? 0, "connection")}.`,
    ],
    remedy:
      "The word wchs tells how many clients and paths they are. A recursive watch takes the place of one for each node.",
  };
});

const SETTINGS = [
  "tickTime",
  "initLimit",
  "syncLimit",
  "minSessionTimeout",
  "maxSessionTimeout",
  "electionAlg",
] as const;

const settings: Check = (servers) =>
  SETTINGS.flatMap((name): Finding[] => {
    const values = servers.flatMap((server) => {
      const value = server.settings.get(name);
      return value === undefined ? [] : [{ server: server.name, value }];
    });
    if (new Set(values.map(({ value }) => value)).size < 2) return [];
    return [
      {
        kind: "configuration-differs",
        severity: "error",
        where: values.map(({ server }) => server).join(", "),
        cause: `These members do not agree about ${name}.`,
        evidence: values.map(({ server, value }) => `${server}: ${name}=${value}`),
        remedy: "Write the same into each zoo.cfg, and restart those that have changed, one after the other.",
      },
    ];
  });

export const serverChecks: readonly Check[] = [
  notServing,
  lag,
  slowSync,
  clocks,
  connections,
  files,
  memory,
  watches,
  settings,
];
