import { fork } from "node:child_process";
import { hash } from "node:crypto";
import { once } from "node:events";
import { createHistogram } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import type { Writer } from "@vivarium/core/jute";
import {
  CreateMode,
  CreateRequest,
  formatTenant,
  OpCode,
  Perms,
  SetDataRequest,
  TENANTS_PATH,
  WatchedPathRequest,
} from "@vivarium/core/protocol";
import {
  fillerData,
  type LoadSession,
  microseconds,
  opsPerSecond,
  withSessions,
} from "../../../../packages/cli/src/load-generator/index.ts";
import { warmUp } from "../load-server.ts";
import { hostsOf, network } from "../server-probes.ts";
import { allRounds, type RunContext, type Suite } from "../suite.ts";
import { type Flood, type FloodTask, logIn, MULTI_OPERATIONS } from "../tenant-flood.ts";
import { WITHOUT_PROBE } from "./sequential.ts";

/** The flooding tenant's limit on each server. */
const RATE = 500;
/** The time for a flood to use up its burst, and for the servers to recover afterwards. */
const SETTLE_MS = 4000;
const INTERVAL_MS = 2;
const SUPERUSER = "super:benchmark";

const FLOODS: readonly (Flood & { readonly key: string; readonly title: string })[] = [
  // These writes are only delayed, never refused, so this row shows the cost of the load that the limit allows.
  { key: "paced", title: "writes, 30 × 1 in flight", kind: "write", connections: 30, window: 1, sizeBytes: 100 },
  {
    key: "pipelined",
    title: "writes, 30 × 1,000 in flight",
    kind: "write",
    connections: 30,
    window: 1000,
    sizeBytes: 100,
  },
  { key: "connections", title: "reads, 900 × 10 in flight", kind: "read", connections: 900, window: 10, sizeBytes: 0 },
  {
    key: "multis",
    title: `multis of ${MULTI_OPERATIONS} writes, 30 × 10 in flight`,
    kind: "multi",
    connections: 30,
    window: 10,
    sizeBytes: 100,
  },
  {
    key: "large",
    title: "writes of 100 kB, 30 × 10 in flight",
    kind: "write",
    connections: 30,
    window: 10,
    sizeBytes: 100_000,
  },
];

const credentialsOf = (name: string) => `${name}:benchmark`;
const digestOf = (name: string) => `${name}:${hash("sha1", credentialsOf(name), "base64")}`;

/** Creates the subtrees with their ACLs, and the definitions, which mean nothing to Apache ZooKeeper. */
async function addTenants(session: LoadSession): Promise<void> {
  await logIn(session, SUPERUSER);
  const create = (path: string, owner: string, text = "") => {
    const acl = [{ perms: Perms.ALL, id: { scheme: "digest", id: digestOf(owner) } }];
    const request = { path, data: new TextEncoder().encode(text), acl, flags: CreateMode.PERSISTENT };
    return session.call(OpCode.create, (writer) => CreateRequest.write(writer, request), `create ${path}`);
  };
  await create(TENANTS_PATH, "super");
  for (const name of ["flooding", "quiet"]) {
    const members = [{ scheme: "digest", id: digestOf(name) }];
    const limits = name === "flooding" ? { rate: RATE } : {};
    await create(`/${name}`, name);
    await create(
      `${TENANTS_PATH}/${name}`,
      "super",
      formatTenant({ name, path: `/${name}`, members, limits, isRemoved: false }),
    );
  }
}

/** Sends 2 reads : 1 write to each server in turn, whether or not earlier requests are answered, and times them. */
async function timeQuietTenant(sessions: readonly LoadSession[], seconds: number) {
  const [reads, writes] = [createHistogram(), createHistogram()];
  const write = (writer: Writer) =>
    SetDataRequest.write(writer, { path: "/quiet", data: fillerData(100), version: -1 });
  const read = (writer: Writer) => WatchedPathRequest.write(writer, { path: "/quiet", watch: false });
  const replies: Promise<unknown>[] = [];
  const failures: unknown[] = [];
  for (const endMs = performance.now() + seconds * 1000; performance.now() < endMs; await sleep(INTERVAL_MS)) {
    // The first third of the sessions write, so that no read waits behind a write of its own session.
    const at = replies.length % sessions.length;
    const isWrite = at < sessions.length / 3;
    const startMs = performance.now();
    const reply = (sessions[at] as LoadSession).call(isWrite ? OpCode.setData : OpCode.getData, isWrite ? write : read);
    const record = () => (isWrite ? writes : reads).record(Math.ceil((performance.now() - startMs) * 1000));
    replies.push(reply.then(record, (error) => failures.push(error)));
  }
  await Promise.all(replies);
  if (failures.length > 0) throw failures[0];
  return { reads: reads.percentile(99), writes: writes.percentile(99) };
}

async function recordQuietTenant(context: RunContext, sessions: readonly LoadSession[], key: string, title: string) {
  context.setStatus(title);
  const latencies = await timeQuietTenant(sessions, 3 * context.scale.seconds);
  for (const [kind, p99] of Object.entries(latencies))
    context.record(microseconds(`${key}.${kind}.p99`, `${title}: the other tenant's ${kind}, 99th percentile`, p99));
}

/** Runs `work` during a flood, and returns the flood's served operations per second in that time. */
async function duringFlood(task: FloodTask, work: () => Promise<void>): Promise<number> {
  const child = fork(new URL("../tenant-flood.ts", import.meta.url), [JSON.stringify(task)]);
  const exited = once(child, "exit");
  const nextCount = async () => {
    const [count] = await Promise.race([once(child, "message"), exited.then(() => [])]);
    if (count === undefined) throw new Error("the flood has failed");
    return count as number;
  };
  const servedSoFar = () => {
    if (child.connected) child.send("count");
    return nextCount();
  };
  try {
    await nextCount();
    await sleep(SETTLE_MS);
    const before = await servedSoFar();
    const startMs = performance.now();
    await work();
    return (((await servedSoFar()) - before) * 1000) / (performance.now() - startMs);
  } finally {
    child.kill();
    await exited;
  }
}

/** Measures how much a tenant that floods three servers slows down another. Apache ZooKeeper has no limit to set. */
export const tenants: Suite = {
  name: "tenants",
  about: `three servers: a tenant floods them against a limit of ${RATE} requests per second each; another tenant's latency`,
  roles: ["candidate", "baseline"],
  rounds: allRounds,
  async run(context) {
    context.setStatus("starting three servers");
    const settings = { "DigestAuthenticationProvider.superDigest": digestOf("super") };
    await using ensemble = await context.target.startEnsemble(settings, WITHOUT_PROBE);
    const hosts = hostsOf(...ensemble.servers);
    await withSessions(network, hosts, { count: 1 }, ([session]) => addTenants(session as LoadSession));
    await warmUp(context, ensemble.servers, { connections: 30, window: 1, sizeBytes: 100, readPercent: 67 });
    await withSessions(network, hosts, { count: 3 * hosts.length }, async (sessions) => {
      await Promise.all(sessions.map((session) => logIn(session, credentialsOf("quiet"))));
      await timeQuietTenant(sessions, context.scale.seconds);
      await recordQuietTenant(context, sessions, "tenants.alone", "no flood");
      for (const { key: name, title: load, ...flood } of FLOODS) {
        const [key, title] = [`tenants.${name}`, `flood of ${load}`];
        const task = { ...flood, hosts, path: "/flooding", credentials: credentialsOf("flooding") };
        const rate = await duringFlood(task, () => recordQuietTenant(context, sessions, key, title));
        context.record({ ...opsPerSecond(`${key}.rate`, `${title}: operations served`, rate), better: "less" });
        await sleep(SETTLE_MS);
      }
    });
  },
};
