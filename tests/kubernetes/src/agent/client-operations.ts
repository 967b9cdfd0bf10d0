/** What the test does as a client of the ensemble. Servers are addressed by IP address, to bypass the DNS cache. */
import { randomBytes } from "node:crypto";
import { resolve4 } from "node:dns/promises";
import { once } from "node:events";
import { request as requestHttp } from "node:http";
import { request as requestHttps } from "node:https";
import { text as readText } from "node:stream/consumers";
import { connect as connectTls } from "node:tls";
import {
  ConnectionLossError,
  CreateMode,
  connect,
  fourLetterWord,
  ipACL,
  QuotaExceededError,
  type SessionEvent,
  worldACL,
  type ZooKeeper,
} from "@vivarium/client";
import type { MemberStatus, Znode } from "../checks.ts";
import { waitFor } from "../wait-for.ts";
import { type WriterOptions, Writers } from "./writers.ts";

const BULK_ZNODE_BYTES = 16 * 1024;
const CONCURRENCY = 64;

export interface HttpOptions {
  readonly method?: string;
  readonly headers?: Record<string, string>;
  /** "user:password" for Basic authentication. */
  readonly auth?: string;
  readonly body?: string;
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
}

let servers: Readonly<Record<string, string>> = {};
let writers: Writers | undefined;
let longLived: { zk: ZooKeeper; events: SessionEvent[] } | undefined;

async function withSession<T>(address: string, use: (zk: ZooKeeper) => Promise<T>, connectTimeoutMs = 30_000) {
  const zk = await connect(address, { connectTimeoutMs, onSessionEvent: () => {} });
  try {
    return await use(zk);
  } finally {
    await zk.close({ timeoutMs: 2000 }).catch(() => {});
  }
}

async function votersOf(zk: ZooKeeper): Promise<number[]> {
  const members = await zk.members({ timeoutMs: 2000 });
  return members.flatMap(({ id, role }) => (role === "participant" ? [id] : [])).sort((a, b) => a - b);
}

async function statusOf(pod: string, address: string): Promise<MemberStatus> {
  const text = await fourLetterWord(address, "mntr", { timeoutMs: 2000 }).catch(() => "");
  const metric = (name: string) => new RegExp(`^zk_${name}\\t(.*)$`, "m").exec(text)?.[1];
  return {
    pod,
    state: metric("server_state") ?? "not serving",
    digest: metric("tree_digest"),
    digestZxid: metric("tree_digest_zxid"),
    clusterId: metric("cluster_id"),
    digestMismatches: Number(metric("digest_mismatches_count") ?? 0),
  };
}

/** Runs `step` in concurrent loops, each of which ends when `step` returns false. */
async function concurrently(step: () => Promise<boolean>): Promise<void> {
  const loop = async () => {
    while (await step());
  };
  await Promise.all(Array.from({ length: CONCURRENCY }, loop));
}

export const clientOperations = {
  /** Sets the "host:port" of each server pod. */
  setServers(addresses: Readonly<Record<string, string>>): void {
    servers = addresses;
    writers?.pin(servers);
  },

  async startWriters(options: WriterOptions): Promise<void> {
    const started = new Writers(options);
    await started.start();
    writers = started;
    writers.pin(servers);
  },

  stopWriters() {
    const running = writers;
    if (running === undefined) throw new Error("the writers are not running");
    writers = undefined;
    return running.stop();
  },

  statuses: () => Promise.all(Object.entries(servers).map(([pod, address]) => statusOf(pod, address))),

  /** Like `statuses`, with the voters. Opening a session is a transaction, so the digests are read afterwards. */
  async statusesWithVoters(): Promise<MemberStatus[]> {
    const entries = Object.entries(servers);
    const voters = await Promise.all(entries.map(([, at]) => withSession(at, votersOf, 2000).catch(() => undefined)));
    return Promise.all(entries.map(async ([pod, at], i) => ({ ...(await statusOf(pod, at)), voters: voters[i] })));
  },

  /** Resolves with the number of voters as soon as it differs from `count`. */
  nextVoterCount: (address: string, count: number) =>
    withSession(address, async (zk) => {
      let current = count;
      const hasChanged = async () => {
        current = (await votersOf(zk).catch(() => undefined))?.length ?? count;
        return current !== count;
      };
      await waitFor("a change of the voters", hasChanged, { intervalMs: 10 });
      return current;
    }),

  /** Reads the descendants of `parent`. */
  readTree: (address: string, parent: string) =>
    withSession(address, async (zk) => {
      await zk.sync();
      const paths = (await zk.listSubtree(parent)).filter((path) => path !== parent);
      const znodes: Znode[] = [];
      await concurrently(async () => {
        const path = paths.pop();
        if (path === undefined) return false;
        const [{ data, stat }, { acl }] = await Promise.all([zk.getData(path), zk.getACL(path)]);
        const metadata = JSON.stringify({ ...stat, ephemeralOwner: String(stat.ephemeralOwner), acl });
        znodes.push({ path, data: String(data), czxid: stat.czxid, metadata });
        return true;
      });
      return znodes;
    }),

  /** Tells whether the server acknowledges a write within a few seconds. */
  acceptsWrites: (address: string) =>
    withSession(
      address,
      (zk) => zk.create("/probe-", "", { mode: CreateMode.EPHEMERAL_SEQUENTIAL, timeoutMs: 3000 }),
      3000,
    ).then(
      () => true,
      () => false,
    ),

  /** Opens a session that stays open, and creates an ephemeral znode and a znode with an ACL and a version. */
  async openLongLivedSession(service: string, parent: string): Promise<void> {
    const events: SessionEvent[] = [];
    // The client never gives up, so only a server can expire the session.
    const zk = await connect(service, { giveUpAfterMs: Infinity, onSessionEvent: (event) => events.push(event) });
    longLived = { zk, events };
    await zk.create("/ephemeral", "", { mode: CreateMode.EPHEMERAL });
    await zk.create(`${parent}/protected`, "old", { acl: [worldACL("rwa"), ipACL("192.0.2.0/24")], makeParents: true });
    await zk.setData(`${parent}/protected`, "new");
  },

  /** Checks that a server expired the long-lived session, and that its client works with a new one. */
  async checkSessionRenewed(): Promise<string[]> {
    if (longLived === undefined) throw new Error("no long-lived session was opened");
    const { zk, events } = longLived;
    const expiry = events.find((event) => event.type === "expired");
    if (expiry?.by !== "server") return ["no server has expired the old session"];
    if (zk.state !== "connected" || zk.session.id === expiry.sessionId) return ["the client has no new session"];
    if ((await zk.exists("/ephemeral")) !== null) return ["the old session's ephemeral znode still exists"];
    await zk.create("/ephemeral", "", { mode: CreateMode.EPHEMERAL });
    return [];
  },

  /** Creates znodes until the server refuses them for lack of memory, and returns how many it created. */
  fill: (address: string) =>
    withSession(address, async (zk) => {
      const data = randomBytes(BULK_ZNODE_BYTES);
      await zk.ensurePath("/bulk");
      let [next, created] = [0, 0];
      await concurrently(async () => {
        try {
          await zk.create(`/bulk/${next++}`, data, { idempotent: true });
          created++;
          return true;
        } catch (error) {
          if (error instanceof QuotaExceededError) return false;
          throw error;
        }
      });
      return { znodes: created, bytes: created * BULK_ZNODE_BYTES };
    }),

  /** Overwrites the znodes of `fill` at full speed until both minimums are reached, and returns the bytes written. */
  overwrite: (address: string, minimum: { bytes: number; durationMs: number }) =>
    withSession(address, async (zk) => {
      const data = randomBytes(BULK_ZNODE_BYTES);
      const { children } = await zk.getChildren("/bulk");
      const startMs = performance.now();
      let [next, bytes] = [0, 0];
      await concurrently(async () => {
        try {
          await zk.setData(`/bulk/${children[next++ % children.length]}`, data);
          bytes += data.length;
        } catch (error) {
          if (!(error instanceof ConnectionLossError)) throw error;
        }
        return bytes < minimum.bytes || performance.now() - startMs < minimum.durationMs;
      });
      return bytes;
    }),

  /** Returns the serial number of the certificate that a TLS port presents. */
  async servedSerial(options: { host: string; port: number; cert: string; key: string }): Promise<string> {
    const socket = connectTls({ ...options, rejectUnauthorized: false });
    try {
      await once(socket, "secureConnect", { signal: AbortSignal.timeout(5000) });
      return socket.getPeerCertificate().serialNumber;
    } finally {
      socket.destroy();
    }
  },

  /** Sends an HTTP or HTTPS request on a new connection. */
  async http(url: string, { body, ...options }: HttpOptions): Promise<{ status: number; body: string }> {
    const send = url.startsWith("https:") ? requestHttps : requestHttp;
    const request = send(url, { ...options, agent: false, signal: AbortSignal.timeout(30_000) });
    const [response] = await once(request.end(body), "response");
    return { status: response.statusCode, body: await readText(response) };
  },

  /** Tells whether cluster DNS has an address for a fully qualified name. */
  resolves: (name: string) =>
    resolve4(name).then(
      () => true,
      () => false,
    ),
};
