import { getHeapStatistics } from "node:v8";
import {
  type EnsembleView,
  fourLetterWord,
  NoAuthError,
  type ServerView,
  type TlsOptions,
  viewEnsemble,
  type ZooKeeper,
} from "@vivarium/client";
import { parseConnectString, viewMembers } from "@vivarium/client/internal";
import { parseMembership, type VersionedMembership } from "@vivarium/core/protocol";
import { readAdminDump, readAdminWatches } from "./admin-reports.ts";
import type { AdminRequest, AdminServer } from "./admin-server.ts";
import {
  type ConnectedClient,
  type Dump,
  isRefusal,
  parseConnections,
  parseDump,
  parseMetrics,
  parsePathsBySession,
} from "./four-letter-words.ts";
import { KnownMembership, type OwnMembership } from "./known-membership.ts";
import { type Problem, problemOf } from "./problem.ts";
import { checkQuorum, type QuorumStatus } from "./quorum.ts";

export interface ServersOptions {
  readonly connectString: string;
  readonly tls: TlsOptions | undefined;
  readonly now: () => number;
  /** The limit on the responses of all servers to one four-letter word. Default: 1/32 of the heap, at most 128 MiB. */
  readonly maxResponseBytes?: number;
  /** Set for a gateway in a server's process. */
  readonly ownMembership?: (() => OwnMembership) | undefined;
}

/** The members and their state. `config` is undefined unless the membership is current. */
export interface EnsembleReport extends EnsembleView {
  readonly membership: "current" | "lastKnown" | "unknown";
  /** Null for a standalone server, and if the membership is unknown. */
  readonly quorum: QuorumStatus | null;
}

/** The results of the servers that responded, and the errors of the others. */
export interface ServerResults<T> {
  readonly results: ReadonlyMap<ServerView, T>;
  readonly problems: readonly string[];
}

/** The means to run admin commands with a caller's credentials. */
export interface AdminAccess extends Pick<AdminRequest, "authorization" | "caller"> {
  readonly admin: AdminServer;
}

/** A session, with the paths of its ephemeral nodes. */
export type Client = { readonly [Name in keyof ConnectedClient]: ConnectedClient[Name] | null } & {
  readonly session: string;
  readonly server: string | null;
  /** Null if no server responded to `dump`. */
  readonly ephemerals: readonly string[] | null;
  /** Whether it has further ephemeral nodes, which are outside the chroot or which the server hid from the caller. */
  readonly hasHiddenEphemerals: boolean;
};

const DISCONNECTED = {
  server: null,
  address: null,
  timeoutMs: null,
  connectedAtMs: null,
  received: null,
  sent: null,
  queued: null,
  avgLatencyMs: null,
  maxLatencyMs: null,
};

/**
 * Returns the ephemeral nodes by session from the dump with the most nodes. A server shows fewer if it lags, or was
 * asked without credentials.
 */
function ephemeralsBySession(dumps: readonly Dump[]): ReadonlyMap<string, readonly string[]> {
  const countNodes = ({ ephemerals }: Dump) => ephemerals.values().reduce((sum, paths) => sum + paths.length, 0);
  const sized = dumps.toSorted((a, b) => countNodes(b) - countNodes(a));
  return sized[0]?.ephemerals ?? new Map();
}

/** How long a result is cached. */
const CACHE_MS = 1000;
const TIMEOUT_MS = 3000;
const LAST_KNOWN = "The gateway cannot read the current membership. These are the last known members.";
const UNKNOWN_MEMBERS =
  "The members are unknown, because the gateway has not read them with your permissions. Only the servers in its connect string are shown.";
/** Clients decide how large `dump` and `wchc` are, and a parsed response takes several times its size on the heap. */
const MAX_RESPONSE_BYTES = Math.min(getHeapStatistics().heap_size_limit / 32, 128 << 20);

interface CacheEntry {
  readonly atMs: number;
  readonly response: Promise<unknown>;
}

/** Returns the error with which the servers reject this session's requests, or undefined if they accept them. */
async function sessionErrorOf(zk: ZooKeeper): Promise<Problem | undefined> {
  try {
    await zk.exists("/", { timeoutMs: TIMEOUT_MS });
    return undefined;
  } catch (error) {
    if (error instanceof NoAuthError) return undefined;
    const problem = problemOf(error);
    if (problem === undefined) throw error;
    return problem;
  }
}

/**
 * Queries the servers for their state, metrics and clients. Results are cached briefly, so the load does not grow with
 * the number of callers.
 */
export class Servers {
  readonly #options: ServersOptions;
  /**
   * The cached ensemble status of each session. It is not shared, because the membership is read with the caller's
   * identity.
   */
  readonly #views = new WeakMap<ZooKeeper, Map<string, CacheEntry>>();
  /**
   * Cached four-letter word results. All callers share them, so that made-up identities cannot multiply a large
   * response.
   */
  readonly #commandCache = new Map<string, CacheEntry>();
  /** The chroot in the gateway's connect string, or an empty string. */
  readonly chroot: string;
  readonly #known = new KnownMembership();
  /** The latest state of the members, and of the servers in the connect string, which have no ID. */
  #previousServers: readonly ServerView[] = [];

  constructor(options: ServersOptions) {
    this.#options = options;
    const { chroot } = parseConnectString(options.connectString);
    this.chroot = chroot;
  }

  /** Learns the members and their client addresses in the background, before the ensemble may lose its quorum. */
  trackMembership(anonymous: () => ZooKeeper): void {
    void this.#known.poll(anonymous, (membership) => this.#viewMembers(membership));
  }

  close(): void {
    this.#known.close();
  }

  /** Invalidates the cached results after a change. */
  invalidate(zk: ZooKeeper): void {
    this.#views.delete(zk);
    this.#commandCache.clear();
  }

  /** Converts a client path to a server path by prepending the chroot. */
  toServerPath(path: string): string {
    return path === "/" ? this.chroot || "/" : `${this.chroot}${path}`;
  }

  /** Converts server paths to client paths, dropping those outside the chroot. */
  toClientPaths(paths: readonly string[]): string[] {
    const chroot = this.chroot;
    return paths.filter((path) => path.startsWith(`${chroot}/`)).map((path) => path.slice(chroot.length));
  }

  /**
   * Returns the membership of the ensemble and the state of each server.
   * @throws Problem 401 if the servers refuse this session
   */
  view(zk: ZooKeeper): Promise<EnsembleReport> {
    const cache = this.#views.getOrInsertComputed(zk, () => new Map<string, CacheEntry>());
    return this.#cached(cache, "view", async (): Promise<EnsembleReport> => {
      const { connectString: hosts, tls } = this.#options;
      const [view, refusal, outcome] = await Promise.all([
        viewEnsemble(zk, { hosts, tls, timeoutMs: TIMEOUT_MS, previous: this.#previousServers }),
        sessionErrorOf(zk),
        this.#known.read(zk, TIMEOUT_MS),
      ]);
      // Return the view despite other failures: it matters most when there is no quorum.
      if (refusal?.status === 401) throw refusal;
      this.#remember(view.servers);
      if (view.config === undefined) {
        return outcome === "forbidden" ? { ...view, membership: "unknown", quorum: null } : this.#lastKnown(zk, view);
      }
      const membership = parseMembership(view.config.config);
      const isEnsemble = !("problem" in membership) && membership.members.length > 0;
      const quorum = isEnsemble ? checkQuorum(membership, view.servers).quorum : null;
      return { ...view, membership: "current", quorum };
    });
  }

  /** Reports on the last known members. `seedView` covers the servers in the connect string. */
  async #lastKnown(zk: ZooKeeper, seedView: EnsembleView): Promise<EnsembleReport> {
    const own = this.#options.ownMembership?.();
    const membership = this.#known.of(zk, own);
    if (membership === undefined || membership.members.length === 0) {
      const problems = membership === undefined ? [...seedView.problems, UNKNOWN_MEMBERS] : seedView.problems;
      return { ...seedView, problems, membership: "unknown", quorum: null };
    }
    const self = own === undefined ? [] : seedView.servers.map((server) => ({ ...server, id: own.serverId }));
    const members = await this.#viewMembers(membership, self);
    // A member without a known client address may be any other server in the connect string.
    const unmatched = members.some(({ client }) => client === null)
      ? seedView.servers.filter(({ client }) => members.every((member) => member.client !== client))
      : [];
    const servers = [...members, ...unmatched];
    const { quorum, summary } = checkQuorum(membership, members);
    const hasLeader = servers.some(({ state }) => state === "leader");
    // The first problem is that the membership cannot be read.
    const problems = [...(hasLeader ? [] : [summary]), LAST_KNOWN, ...seedView.problems.slice(1)];
    return { config: undefined, servers, problems, membership: "lastKnown", quorum };
  }

  /** @param located members whose client address is certain */
  async #viewMembers({ members }: VersionedMembership, located: readonly ServerView[] = []): Promise<ServerView[]> {
    if (members.length === 0) return [];
    const { connectString: hosts, tls } = this.#options;
    const previous = [...this.#previousServers, ...located];
    const servers = await viewMembers(members, { hosts, tls, timeoutMs: TIMEOUT_MS, previous });
    this.#remember(servers);
    return servers;
  }

  #remember(servers: readonly ServerView[]): void {
    const areMembers = servers.some(({ id }) => id !== null);
    this.#previousServers = [...this.#previousServers.filter(({ id }) => (id === null) === areMembers), ...servers];
  }

  /**
   * Sends a four-letter word to every serving server. It is sent with the gateway's address and certificate, so the
   * caller gets the result only if the servers accept the caller's own session.
   *
   * @param fallback asks a server that refuses the word for the admin command of the same name. That response depends
   *   on the caller, so it is not cached.
   */
  async #queryAll<T>(
    zk: ZooKeeper,
    word: string,
    read: (response: string) => T,
    fallback?: AdminAccess & { read(response: unknown): T },
  ): Promise<ServerResults<T>> {
    const { config, servers } = await this.view(zk);
    const serving = servers.filter(({ isServing }) => isServing);
    if (serving.length === 0) return { results: new Map(), problems: [] };
    const refusal = await sessionErrorOf(zk);
    if (refusal !== undefined) throw refusal;
    const maxResponseBytes = Math.ceil((this.#options.maxResponseBytes ?? MAX_RESPONSE_BYTES) / serving.length);
    const shared = await this.#cached(this.#commandCache, word, async () => {
      const results = new Map<ServerView, T>();
      const problems: string[] = [];
      const refusing: ServerView[] = [];
      const queryServer = async (server: ServerView) => {
        try {
          const response = await this.#sendFourLetterWord(server, word, config, maxResponseBytes);
          if (isRefusal(response)) refusing.push(server);
          else results.set(server, read(response));
        } catch (error) {
          problems.push(`${(error as Error).message}.`);
        }
      };
      await Promise.all(serving.map(queryServer));
      return { results, problems, refusing };
    });

    const results = new Map(shared.results);
    const problems = [...shared.problems];
    const unanswered: (string | null)[] = [];
    const anonymous: (string | null)[] = [];
    const connections = { connectString: this.#options.connectString, isTls: this.#options.tls !== undefined };
    const allClients = servers.flatMap(({ client }) => client ?? []);
    const queryAdmin = async (server: ServerView) => {
      const target = fallback?.admin.of(server.client ?? "", allClients, connections);
      if (fallback === undefined || target === undefined) return void unanswered.push(server.client);
      const { admin, mayGetCredentials } = target;
      const { caller } = fallback;
      const authorization = mayGetCredentials ? fallback.authorization : undefined;
      const limits = { timeoutMs: TIMEOUT_MS, maxResponseBytes };
      try {
        const response = await admin.run({ method: "GET", command: word, query: {}, authorization, caller, limits });
        results.set(server, fallback.read(response));
        if (authorization !== fallback.authorization) anonymous.push(server.client);
      } catch (error) {
        problems.push(`${server.client}: ${(error as Error).message}`);
      }
    };
    await Promise.all(shared.refusing.map(queryAdmin));
    // Every server knows all ephemeral nodes, so one complete dump is enough.
    if (anonymous.length > 0 && (word !== "dump" || anonymous.length === results.size)) {
      problems.push(
        `${anonymous.sort().join(", ")}: ${word} ran without your credentials, so protected paths are missing. See docs/guide/rest-api.md#servers-and-clients.`,
      );
    }
    if (unanswered.length > 0)
      problems.push(`${unanswered.sort().join(", ")}: add ${word} to 4lw.commands.whitelist to see more here.`);
    return { results, problems };
  }

  metrics(zk: ZooKeeper): Promise<ServerResults<Record<string, number | string>>> {
    return this.#queryAll(zk, "mntr", parseMetrics);
  }

  connections(zk: ZooKeeper): Promise<ServerResults<ConnectedClient[]>> {
    return this.#queryAll(zk, "cons", parseConnections);
  }

  /** Returns each server's watched paths by session. */
  watches(zk: ZooKeeper, access?: AdminAccess): Promise<ServerResults<Map<string, string[]>>> {
    return this.#queryAll(zk, "wchc", parsePathsBySession, access && { ...access, read: readAdminWatches });
  }

  /**
   * Lists all sessions. Each server reports its own connections and all ephemeral nodes, and the leader reports every
   * session. `isKnown` is false if no server responded, and `isComplete` is true if the leader did.
   */
  async clients(
    zk: ZooKeeper,
    access?: AdminAccess,
  ): Promise<{ clients: Client[]; isKnown: boolean; isComplete: boolean; problems: string[] }> {
    const [{ servers }, connected, dumps] = await Promise.all([
      this.view(zk),
      this.connections(zk),
      this.#queryAll(zk, "dump", parseDump, access && { ...access, read: readAdminDump }),
    ]);
    const clients = new Map<string, Client>();
    const ownedBy = ephemeralsBySession([...dumps.results.values()]);
    const ephemeralsOf = (session: string) => {
      const owned = ownedBy.get(session) ?? [];
      const paths = this.toClientPaths(owned);
      return { ephemerals: dumps.results.size === 0 ? null : paths, hasHiddenEphemerals: paths.length < owned.length };
    };
    for (const session of [...dumps.results.values()].flatMap(({ sessions }) => sessions)) {
      clients.set(session, { ...DISCONNECTED, session, ...ephemeralsOf(session) });
    }
    for (const [{ client: server }, connections] of connected.results) {
      for (const connection of connections)
        clients.set(connection.session, { ...connection, server, ...ephemeralsOf(connection.session) });
    }
    const unlocated = servers
      .filter(({ client }) => client === null)
      .map(
        ({ id }) =>
          `The client address of server ${id} is unknown, so its connections are missing. Add the address to its line in the membership.`,
      );
    const isKnown = connected.results.size + dumps.results.size > 0;
    const isComplete = dumps.results.keys().some(({ state }) => state === "leader" || state === "standalone");
    return {
      clients: [...clients.values()],
      isKnown,
      isComplete,
      problems: [...unlocated, ...connected.problems, ...dumps.problems],
    };
  }

  #sendFourLetterWord(
    { id, client }: ServerView,
    word: string,
    config: EnsembleView["config"],
    maxResponseBytes: number,
  ): Promise<string> {
    // The client port in a server line is a plaintext port.
    const isPlaintext = config?.members.some((member) => member.id === id && member.client !== undefined);
    return fourLetterWord(client ?? "", word, {
      timeoutMs: TIMEOUT_MS,
      maxResponseBytes,
      tls: isPlaintext ? undefined : this.#options.tls,
    });
  }

  #cached<T>(cache: Map<string, CacheEntry>, key: string, load: () => Promise<T>): Promise<T> {
    const last = cache.get(key);
    const nowMs = this.#options.now();
    if (last !== undefined && nowMs - last.atMs < CACHE_MS) return last.response as Promise<T>;
    const response = load();
    cache.set(key, { atMs: nowMs, response });
    return response;
  }
}
