import assert from "node:assert/strict";
import { MemoryNetwork, VirtualClock } from "@vivarium/core/runtime";
import { type HandshakeOptions, RawClient } from "@vivarium/test-support";
import type { DataTree } from "../../tree/index.ts";
import { CLIENT_PORT, ELECTION_PORT, hostOf, Member, QUORUM_PORT, type Settings } from "./member.ts";

const CLIENT_HOST = "10.0.9.9";
/** The polling interval of `until`, in virtual time. */
const STEP_MS = 10;
/** Enough virtual time for a request to complete in a healthy ensemble. */
const SETTLE_MS = 20;
const DEFAULT_TIMEOUT_MS = 30_000;

export interface EnsembleOptions {
  /** The number of voting members, with IDs from 1. Default 3. */
  readonly servers?: number;
  /** The number of observers, with IDs after the voters'. Default 0. */
  readonly observers?: number;
  /**
   * The number of additional servers, with the highest IDs, which are not started. Each lists itself and the initial
   * members, which do not list it. Default 0.
   */
  readonly joiners?: number;
  readonly settings?: Settings;
  /** The content of every member's JAAS file. */
  readonly jaas?: string;
  /** The network latency, either constant or per pair of hosts. Default 0. */
  readonly latencyMs?: number | ((from: string, to: string) => number);
  /** Whether leaders announce no capabilities, as Apache's do. Observer masters still announce theirs. */
  readonly hidesExtension?: boolean;
}

/**
 * A deterministic in-process test ensemble on virtual time. It runs real QuorumPeers, each with its own host, disk and
 * clock.
 */
export class Ensemble {
  readonly clock = new VirtualClock();
  readonly network: MemoryNetwork;
  readonly members: readonly Member[];
  /** All members except the joiners. */
  readonly #initialMembers: readonly Member[];

  constructor(options: EnsembleOptions = {}) {
    const { servers = 3, observers = 0, joiners = 0, settings = {}, jaas, latencyMs = 0 } = options;
    const { clock } = this;
    this.network = new MemoryNetwork({ clock, latencyMs: typeof latencyMs === "number" ? () => latencyMs : latencyMs });
    const initialMemberCount = servers + observers;
    const ids = Array.from({ length: initialMemberCount + joiners }, (_, index) => index + 1);
    const linesFor = (member: number): Settings => {
      const listed = ids.filter((id) => id <= initialMemberCount || id === member);
      const roleOf = (id: number): string => (id > servers ? ":observer" : "");
      const lines = listed.map((id) => [`server.${id}`, `${hostOf(id)}:${QUORUM_PORT}:${ELECTION_PORT}${roleOf(id)}`]);
      return Object.fromEntries(lines) as Settings;
    };
    const shared = { clock, network: this.network, jaas, hidesExtension: options.hidesExtension };
    this.members = ids.map((id) => new Member({ ...shared, id, settings: { ...linesFor(id), ...settings } }));
    this.#initialMembers = this.members.slice(0, initialMemberCount);
  }

  /** Starts all members except the joiners, and waits until they serve. */
  static async start(options?: EnsembleOptions): Promise<Ensemble> {
    const ensemble = new Ensemble(options);
    for (const member of ensemble.#initialMembers) await member.start();
    await ensemble.waitUntilServing();
    return ensemble;
  }

  member(id: number): Member {
    const member = this.members[id - 1];
    if (member === undefined) throw new Error(`there is no server ${id}`);
    return member;
  }

  get up(): Member[] {
    return this.members.filter(({ isUp }) => isUp);
  }

  /** The current leader. Asserts that there is exactly one. */
  get leader(): Member {
    const [leader, ...others] = this.members.filter(({ role }) => role === "leader");
    assert.ok(leader !== undefined, "no member leads");
    assert.equal(others.length, 0, "several members lead");
    return leader;
  }

  /** The serving followers, ordered by ID. */
  get followers(): Member[] {
    return this.members.filter(({ role }) => role === "follower");
  }

  settle = (): Promise<void> => this.clock.run(SETTLE_MS);

  run(ms: number): Promise<void> {
    return this.clock.run(ms);
  }

  async until(description: string, condition: () => boolean, timeoutMs = DEFAULT_TIMEOUT_MS): Promise<void> {
    for (let waitedMs = 0; !condition(); waitedMs += STEP_MS) {
      if (waitedMs >= timeoutMs)
        assert.fail(`timed out after ${timeoutMs} ms waiting for: ${description}\n${this.#recentLogs()}`);
      await this.clock.run(STEP_MS);
    }
  }

  /** Waits until these members (by default all running members) serve clients and one of them leads. */
  async waitUntilServing(members: readonly Member[] = this.up): Promise<void> {
    const leads = ({ role }: Member): boolean => role === "leader";
    const isServing = (): boolean => members.every(({ role }) => role !== null) && members.some(leads);
    await this.until(`servers ${members.map(({ id }) => id).join(", ")} serve`, isServing);
  }

  #recentLogs(): string {
    const lines = this.members.flatMap(({ id, role, logs }) => [
      `server ${id}: ${role}`,
      ...logs.records.slice(-12).map(({ timeMs, level, message, fields }) => {
        return `  ${timeMs} ${level} ${message} ${Object.entries(fields)
          .map(([name, value]) => `${name}=${value}`)
          .join(" ")}`;
      }),
    ]);
    return lines.join("\n");
  }

  // Faults

  async restart(member: Member): Promise<void> {
    await member.kill();
    await member.start();
  }

  /** Partitions this member from the other servers, and also from the clients if `clients` is set. */
  isolate(member: Member, { clients = false } = {}): void {
    for (const other of this.members) {
      if (other === member) continue;
      this.network.cut(member.host, other.host);
      this.network.cut(other.host, member.host);
    }
    if (!clients) return;
    this.network.cut(member.host, CLIENT_HOST);
    this.network.cut(CLIENT_HOST, member.host);
  }

  heal(): void {
    const hosts = [...this.members.map(({ host }) => host), CLIENT_HOST];
    for (const from of hosts) for (const to of hosts) if (this.network.isCut(from, to)) this.network.heal(from, to);
  }

  // Clients

  /** Opens a connection without sending a ConnectRequest. */
  async connect(member: Member, port = CLIENT_PORT): Promise<RawClient> {
    const connection = this.network.host(CLIENT_HOST).connect({ host: member.host, port });
    const client = new RawClient(connection, this.settle);
    await this.settle();
    return client;
  }

  /** Opens a connection with a new or resumed session. */
  async client(member: Member, connectOptions: HandshakeOptions = {}): Promise<RawClient> {
    const client = await this.connect(member);
    await client.handshake(connectOptions);
    assert.ok(client.connectResponse !== undefined, `server ${member.id} refused the client`);
    return client;
  }

  /** Sends a four-letter word and returns the complete response. */
  async fourLetterWord(member: Member, fourLetterWord: string): Promise<string> {
    const client = await this.connect(member);
    client.sendBytes(fourLetterWord);
    await this.settle();
    return client.text;
  }

  // Final assertions

  /**
   * Waits until all running members have applied the same zxid. Then asserts that their trees are equal, and that no
   * member except `allowErrorsFrom` has logged an error.
   */
  async assertConverged({ allowErrorsFrom }: { allowErrorsFrom?: Member } = {}): Promise<void> {
    await this.waitUntilServing();
    await this.until(
      "all members have applied the same zxid",
      () => new Set(this.up.map(({ tree }) => tree.lastProcessedZxid)).size === 1,
    );
    const [first, ...others] = this.up;
    const expected = contentOf((first as Member).tree);
    for (const { id, tree } of others)
      assert.deepEqual(contentOf(tree), expected, `server ${id} differs from the first running member`);
    for (const member of this.members)
      if (member !== allowErrorsFrom) assert.deepEqual(member.logged("error"), [], `errors of server ${member.id}`);
  }

  async end(): Promise<void> {
    for (const member of this.up) await member.kill();
  }
}

function contentOf(tree: DataTree) {
  const ephemerals = [...tree.owned.sessions()].map((owner) => [owner, [...tree.ephemerals(owner)].sort()] as const);
  return {
    digest: tree.digest(),
    znodes: tree.nodes.size,
    sessions: new Map(tree.sessions),
    ephemerals: new Map(ephemerals),
  };
}
