import {
  type EnsembleView,
  fourLetterWord,
  hostText,
  NoAuthError,
  parseConnectString,
  type ServerView,
  type TlsOptions,
  viewEnsemble,
  type ZooKeeper,
} from "@vivarium/client";
import { type Problem, problemOf } from "./problem.ts";
import {
  type ConnectedClient,
  type Dump,
  isRefusal,
  parseMetrics,
  readConnections,
  readDump,
  readPathsBySession,
} from "./server-words.ts";

export interface ServersOptions {
  readonly connectString: string;
  readonly tls: TlsOptions | undefined;
  readonly now: () => number;
}

/** The results of the servers that responded, and the errors of the others. */
export interface Told<T> {
  readonly told: ReadonlyMap<ServerView, T>;
  readonly problems: readonly string[];
}

/** A session, with the paths of its ephemeral nodes. */
export type Client = { readonly [Name in keyof ConnectedClient]: ConnectedClient[Name] | null } & {
  readonly session: string;
  readonly server: string | null;
  readonly ephemerals: readonly string[];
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
 * Returns the ephemeral nodes by session from the dump with the most sessions, because a lagging server may know fewer.
 */
function ownedIn(dumps: readonly Dump[]): ReadonlyMap<string, readonly string[]> {
  const sized = dumps.map(({ ephemerals }) => ephemerals).sort((a, b) => b.size - a.size);
  return sized[0] ?? new Map();
}

/** How long a result is cached. */
const FRESH_MS = 1000;
const PATIENCE_MS = 3000;

interface Kept {
  readonly atMs: number;
  readonly answer: Promise<unknown>;
}

/** Returns the error with which the servers reject this session's requests, or undefined if they accept them. */
async function refusalOf(zk: ZooKeeper): Promise<Problem | undefined> {
  try {
    await zk.exists("/", { timeoutMs: PATIENCE_MS });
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
  /** Views by session, because the membership is read with the caller's identity. */
  readonly #views = new WeakMap<ZooKeeper, Map<string, Kept>>();
  /**
   * Cached four-letter word results. All callers share them, so that made-up identities cannot multiply a large
   * response.
   */
  readonly #words = new Map<string, Kept>();
  /** The addresses in the connect string. The TLS options apply only to these. */
  readonly #named: ReadonlySet<string>;
  readonly #chroot: string;
  #before: readonly ServerView[] = [];

  constructor(options: ServersOptions) {
    this.#options = options;
    const { hosts, chroot } = parseConnectString(options.connectString);
    this.#named = new Set(hosts.map(hostText));
    this.#chroot = chroot;
  }

  /** Invalidates the cached results after a change. */
  askAgain(zk: ZooKeeper): void {
    this.#views.delete(zk);
    this.#words.clear();
  }

  /** Converts a client path to a server path by prepending the chroot. */
  there(path: string): string {
    return path === "/" ? this.#chroot || "/" : `${this.#chroot}${path}`;
  }

  /** Converts server paths to client paths, dropping those outside the chroot. */
  here(paths: readonly string[]): string[] {
    const chroot = this.#chroot;
    return paths.filter((path) => path.startsWith(`${chroot}/`)).map((path) => path.slice(chroot.length));
  }

  /** @throws Problem 401 if the servers refuse this session */
  view(zk: ZooKeeper): Promise<EnsembleView> {
    const kept = this.#views.get(zk) ?? new Map<string, Kept>();
    this.#views.set(zk, kept);
    return this.#once(kept, "view", async () => {
      const { connectString: hosts, tls } = this.#options;
      const [view, refusal] = await Promise.all([
        viewEnsemble(zk, { hosts, tls, timeoutMs: PATIENCE_MS, before: this.#before }),
        refusalOf(zk),
      ]);
      // Return the view despite other failures: it matters most when there is no quorum.
      if (refusal?.status === 401) throw refusal;
      this.#before = view.servers;
      return view;
    });
  }

  /**
   * Sends a four-letter word to every serving server. It is sent with the gateway's address and certificate, so the
   * caller gets the result only if the servers accept the caller's own session.
   */
  async #ask<T>(zk: ZooKeeper, word: string, read: (answer: string) => T): Promise<Told<T>> {
    const { servers } = await this.view(zk);
    if (!servers.some(({ isServing }) => isServing)) return { told: new Map(), problems: [] };
    const refusal = await refusalOf(zk);
    if (refusal !== undefined) throw refusal;
    return this.#once(this.#words, word, async () => {
      const told = new Map<ServerView, T>();
      const problems: string[] = [];
      const refusing: (string | null)[] = [];
      const askOne = async (server: ServerView) => {
        try {
          const answer = await this.#word(server, word);
          if (isRefusal(answer)) refusing.push(server.client);
          else told.set(server, read(answer));
        } catch (error) {
          problems.push(`${(error as Error).message}.`);
        }
      };
      await Promise.all(servers.filter(({ isServing }) => isServing).map(askOne));
      if (refusing.length > 0) {
        problems.push(`${refusing.sort().join(", ")}: add ${word} to 4lw.commands.whitelist to see more here.`);
      }
      return { told, problems };
    });
  }

  metrics(zk: ZooKeeper): Promise<Told<Record<string, number | string>>> {
    return this.#ask(zk, "mntr", parseMetrics);
  }

  /** Returns each server's watched paths by session. */
  watches(zk: ZooKeeper): Promise<Told<Map<string, string[]>>> {
    return this.#ask(zk, "wchc", readPathsBySession);
  }

  /**
   * Lists all sessions. Each server reports its own connections and all ephemeral nodes, and the leader reports every
   * session.
   */
  async clients(zk: ZooKeeper): Promise<{ clients: Client[]; problems: string[] }> {
    const [connected, dumps] = await Promise.all([
      this.#ask(zk, "cons", readConnections),
      this.#ask(zk, "dump", readDump),
    ]);
    const clients = new Map<string, Client>();
    const ephemeralsOf = ownedIn([...dumps.told.values()]);
    for (const session of [...dumps.told.values()].flatMap(({ sessions }) => sessions)) {
      clients.set(session, { ...DISCONNECTED, session, ephemerals: this.here(ephemeralsOf.get(session) ?? []) });
    }
    for (const [{ client: server }, connections] of connected.told) {
      for (const one of connections) {
        const ephemerals = clients.get(one.session)?.ephemerals ?? this.here(ephemeralsOf.get(one.session) ?? []);
        clients.set(one.session, { ...one, server, ephemerals });
      }
    }
    return { clients: [...clients.values()], problems: [...connected.problems, ...dumps.problems] };
  }

  #word({ client }: ServerView, word: string): Promise<string> {
    const address = client ?? "";
    const tls = this.#named.has(address) ? this.#options.tls : undefined;
    return fourLetterWord(address, word, { timeoutMs: PATIENCE_MS, tls });
  }

  #once<T>(kept: Map<string, Kept>, question: string, ask: () => Promise<T>): Promise<T> {
    const last = kept.get(question);
    const nowMs = this.#options.now();
    if (last !== undefined && nowMs - last.atMs < FRESH_MS) return last.answer as Promise<T>;
    const answer = ask();
    kept.set(question, { atMs: nowMs, answer });
    return answer;
  }
}
