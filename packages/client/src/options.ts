import { type DetectorChoice, validateDetectorChoice } from "@vivarium/core/failure-detector";
import type { ACL } from "@vivarium/core/protocol";
import {
  type Clock,
  javaScriptRuntime,
  type Network,
  NodeClock,
  NodeNetwork,
  NodeRandom,
  NodeTlsNetwork,
  type Random,
  type TlsOptions,
} from "@vivarium/core/runtime";
import { credentialProblem } from "./arguments.ts";
import type { BackoffOptions } from "./backoff.ts";
import { copyAcl, copyValue } from "./copy-arguments.ts";
import type { AuthCredential } from "./credentials.ts";
import { ClientOptionError } from "./errors.ts";
import {
  ACL_LIST,
  ARRAY,
  BOOLEAN,
  CLOCK,
  FUNCTION,
  NETWORK,
  NON_NEGATIVE,
  OBJECT,
  type OptionTypes,
  objectWith,
  optionsProblem,
  POSITIVE,
  STRING,
  type ValueType,
} from "./known-options.ts";
import { adaptLogger, type ClientLogger } from "./logger.ts";
import { type SaslOptions, saslProblem } from "./login.ts";
import type { SrvResolver } from "./server-list.ts";
import type { SessionEvent, SessionInfo } from "./session-event.ts";
import type { ClientTracer } from "./spans.ts";

/** Options for {@link connect} and the `ZooKeeper` constructor. All are optional. */
export interface ClientOptions {
  /** The session timeout to request, in milliseconds. The server may negotiate a different value. Default: 30,000. */
  sessionTimeoutMs?: number;
  /** How long `connect` waits for the first session, in milliseconds. Default: the session timeout. */
  connectTimeoutMs?: number;
  /**
   * How long to wait for one server to establish a session before trying the next, in milliseconds. Default: a third of
   * the session timeout, clamped to between 1,000 and 10,000. The client leaves a hung server after about 2,000 if
   * another server is serving.
   */
  hostTimeoutMs?: number;
  /**
   * How long the client keeps a session while no server is reachable, in milliseconds since the last acknowledged
   * packet. It then emits `expired` with `by: "client"`. Never less than the session timeout. Default: 4/3 of the
   * session timeout.
   *
   * With Infinity, only a server can expire the session. The session and its ephemeral nodes then survive an outage of
   * the entire ensemble, because restarted servers reset every session's timeout.
   */
  giveUpAfterMs?: number;
  /**
   * Fails over to another server as soon as this detector suspects the current one, for example `{ kind: "phi",
   * marginMs: 500 }`. Without it, the client leaves a hung server after 5 s if another server responds to probes.
   * It always fails over after 2/3 of the session timeout without a response.
   *
   * Experimental: it can change in a minor release; see docs/reference/versioning.md.
   * @experimental
   * @see docs/operations/failure-detection.md
   */
  failureDetector?: DetectorChoice;
  /** The timeout for calls without their own `timeoutMs`, in milliseconds, or Infinity for none. Default: 60,000. */
  requestTimeoutMs?: number;
  /** A prefix for every path. It is appended to any chroot in the connect string. */
  chroot?: string;
  /** Accepts a read-only server (one without a quorum) while searching for a read-write server. Default: false. */
  readOnly?: boolean;
  /**
   * Starts a new session after expiry, and restores all watches. The ephemeral nodes of the expired session are gone.
   * With false, expiry terminates the client. Default: true, or false if `session` is set.
   */
  renewSession?: boolean;
  /** An existing session to resume, for example one created by another process. */
  session?: SessionInfo;
  /** Credentials to send on every connection, as with `addAuth`. */
  auth?: readonly { scheme: string; auth: AuthCredential }[];
  /** Authenticates every connection with SASL. A rejected login terminates the client with `authFailed`. */
  sasl?: SaslOptions;
  /** The ACL for creates that do not specify one. Default: `OPEN_ACL_UNSAFE`. */
  defaultACL?: ACL[];
  /** Maximum requests in flight. Further calls are queued. Default: 1,000, the server's `globalOutstandingLimit`. */
  maxInFlight?: number;
  /** Maximum queued calls. Further calls fail with `QueueFullError`. Default: 100,000. */
  maxQueuedRequests?: number;
  /** Maximum request size in bytes. Default: 1,048,575, the server's default `jute.maxbuffer`. */
  maxRequestBytes?: number;
  /** Maximum response size in bytes. A larger response causes a `ReplyTooLargeError`. Default: 64 MiB. */
  maxReplyBytes?: number;
  /** How many times a read is resent after a connection loss. Default: 3. */
  readRetries?: number;
  /**
   * Uses the protocol extensions that a Vivarium server offers. With false, the client sends only Apache ZooKeeper's
   * requests, and behaves as it does with an Apache server. Default: true.
   */
  extensions?: boolean;
  /**
   * After a connection loss, asks the next server what happened to each write in flight, and resends those that were
   * not applied. With false, or on an Apache server, such writes fail with `ConnectionLossError`. Default: true.
   * @see docs/guide/extensions.md#write-resolution
   */
  resolveWrites?: boolean;
  /**
   * How long after a connection loss a write waits for its outcome before it fails with `ConnectionLossError`, in
   * milliseconds. Default: `sessionTimeoutMs`.
   */
  resolveTimeoutMs?: number;
  /** How many times a write is resent after a server has reported that it was not applied. Default: 3. */
  writeRetries?: number;
  /** Maximum events buffered for each watch. On overflow they are replaced by one `gap` event. Default: 10,000. */
  maxQueuedEvents?: number;
  /** The backoff between rounds of connection attempts. Default: 100 ms, doubling up to 10 s. */
  backoff?: BackoffOptions;
  /** Connects with TLS to the servers' `secureClientPort`. Add a certificate and key for mutual TLS. */
  tls?: TlsOptions;
  /** Also uses the servers listed in /zookeeper/config, and follows changes to that list. Default: false. */
  trackConfig?: boolean;
  /**
   * Receives every session event, including the first `connected`. If neither this nor `logger` is set, the client
   * emits a Node.js process warning when a session expires, and when it has no first session after 4 s.
   */
  onSessionEvent?: (event: SessionEvent) => void;
  /**
   * Logs each session event, and the background errors of recipes: `console`, pino (including Fastify's logger), winston
   * or bunyan. Default: no logging.
   */
  logger?: ClientLogger;
  /**
   * Creates an OpenTelemetry span for each call. The trace context is sent only to Vivarium servers that export traces,
   * which add child spans. Default: no tracing.
   */
  tracer?: ClientTracer;
  /**
   * Whether to emit `maybeExpired` after a process pause before any timer, immediate or promise continuation in the
   * process runs. This adds a clock check of 0.2 to 0.4 µs to every callback and `await` in the process. Bun has no hook
   * for that check, so there the option is an error.
   *
   * Default: false. The event is then emitted before the client handles a response or call, and when `state` is read.
   */
  stallGuard?: boolean;
  /**
   * The clock and timers, replaceable for tests. Default: the system clock.
   *
   * Experimental: it can change in a minor release; see docs/reference/versioning.md.
   * @experimental
   */
  clock?: Clock;
  /**
   * The transport, replaceable for tests. Default: TCP, or TLS if `tls` is set. If it has no `lookup`, each host name
   * counts as one server.
   *
   * Experimental: it can change in a minor release; see docs/reference/versioning.md.
   * @experimental
   */
  network?: Pick<Network, "connect" | "lookup">;
  /**
   * The source of randomness, replaceable for deterministic tests.
   *
   * Experimental: it can change in a minor release; see docs/reference/versioning.md.
   * @experimental
   */
  random?: Random;
  /** Resolves the SRV record of a `dns-srv://` connect string. Default: `node:dns`. */
  resolveSrv?: SrvResolver;
}

type WithoutDefault =
  | "giveUpAfterMs"
  | "failureDetector"
  | "session"
  | "backoff"
  | "onSessionEvent"
  | "logger"
  | "tracer"
  | "defaultACL"
  | "tls"
  | "sasl"
  | "resolveSrv";

/** The options with defaults applied. */
export type Settings = Required<Omit<ClientOptions, WithoutDefault>> & {
  [Name in WithoutDefault]: ClientOptions[Name] | undefined;
} & {
  /** Whether a client without a logger emits a process warning if it gets no first session. */
  printsConnectWarning: boolean;
  /** See {@link PACED}. */
  isPaced: boolean;
};

const noConnectWarning: unique symbol = Symbol("noConnectWarning");

/** A client option for an owner that expects its server to be down at times. It turns off that process warning. */
export const NO_CONNECT_WARNING: object = { [noConnectWarning]: true };

const isPaced: unique symbol = Symbol("isPaced");

/** A client option for a command that does one job. All its calls back off after THROTTLEDOP, as those of a `paced` view do. */
export const PACED: object = { [isPaced]: true };

const SESSION: ValueType = {
  expected: "{ id: bigint, password: Uint8Array }, as returned by zk.session",
  accepts(value) {
    const { id, password, lastZxid = 0 } = (value ?? {}) as Partial<SessionInfo>;
    return typeof id === "bigint" && password instanceof Uint8Array && typeof lastZxid === "number";
  },
};

export const CLIENT_OPTION_TYPES: OptionTypes<ClientOptions> = {
  sessionTimeoutMs: POSITIVE,
  connectTimeoutMs: POSITIVE,
  hostTimeoutMs: POSITIVE,
  giveUpAfterMs: NON_NEGATIVE,
  failureDetector: { ...OBJECT, expected: 'an object such as { kind: "phi" }' },
  requestTimeoutMs: POSITIVE,
  chroot: STRING,
  readOnly: BOOLEAN,
  renewSession: BOOLEAN,
  session: SESSION,
  auth: { ...ARRAY, expected: 'an array such as [{ scheme: "digest", auth: "user:password" }]' },
  sasl: { ...OBJECT, expected: "an object such as { user, password }" },
  defaultACL: ACL_LIST,
  maxInFlight: POSITIVE,
  maxQueuedRequests: POSITIVE,
  maxRequestBytes: POSITIVE,
  maxReplyBytes: POSITIVE,
  readRetries: NON_NEGATIVE,
  extensions: BOOLEAN,
  resolveWrites: BOOLEAN,
  resolveTimeoutMs: POSITIVE,
  writeRetries: NON_NEGATIVE,
  maxQueuedEvents: POSITIVE,
  backoff: { ...OBJECT, expected: "an object such as { firstMs: 100, maxMs: 10_000 }" },
  tls: { ...OBJECT, expected: "an object such as {} or { caFile }" },
  trackConfig: BOOLEAN,
  onSessionEvent: FUNCTION,
  logger: objectWith(["info", "warn"], "a logger such as console, pino() or winston.createLogger()"),
  tracer: objectWith(["startSpan"], "an OpenTelemetry tracer"),
  stallGuard: BOOLEAN,
  clock: CLOCK,
  network: NETWORK,
  random: objectWith(["int", "bytes"], "a Random"),
  resolveSrv: FUNCTION,
};

const BACKOFF_OPTION_TYPES: OptionTypes<BackoffOptions> = { firstMs: POSITIVE, maxMs: POSITIVE };

const DEFAULT_SESSION_TIMEOUT_MS = 30_000;

/**
 * Applies the defaults to options that match `CLIENT_OPTION_TYPES`, and validates the nested options.
 * @throws ClientOptionError
 */
export function resolveSettings(options: ClientOptions): Settings {
  const sessionTimeoutMs = options.sessionTimeoutMs ?? DEFAULT_SESSION_TIMEOUT_MS;
  const tls = copyValue(options.tls);
  const settings: Settings = {
    sessionTimeoutMs,
    connectTimeoutMs: options.connectTimeoutMs ?? sessionTimeoutMs,
    hostTimeoutMs: options.hostTimeoutMs ?? Math.min(10_000, Math.max(1000, sessionTimeoutMs / 3)),
    giveUpAfterMs: options.giveUpAfterMs,
    failureDetector: copyValue(options.failureDetector),
    requestTimeoutMs: options.requestTimeoutMs ?? 60_000,
    chroot: options.chroot ?? "/",
    readOnly: options.readOnly ?? false,
    renewSession: options.renewSession ?? options.session === undefined,
    session: copyValue(options.session),
    auth: options.auth ?? [],
    sasl: copyValue(options.sasl),
    defaultACL: copyAcl(options.defaultACL),
    maxInFlight: options.maxInFlight ?? 1000,
    maxQueuedRequests: options.maxQueuedRequests ?? 100_000,
    maxRequestBytes: options.maxRequestBytes ?? 0xfffff,
    maxReplyBytes: options.maxReplyBytes ?? 64 * 1024 * 1024,
    readRetries: options.readRetries ?? 3,
    extensions: options.extensions ?? true,
    resolveWrites: options.resolveWrites ?? true,
    resolveTimeoutMs: options.resolveTimeoutMs ?? sessionTimeoutMs,
    writeRetries: options.writeRetries ?? 3,
    maxQueuedEvents: options.maxQueuedEvents ?? 10_000,
    backoff: copyValue(options.backoff),
    tls,
    trackConfig: options.trackConfig ?? false,
    resolveSrv: options.resolveSrv,
    onSessionEvent: options.onSessionEvent,
    printsConnectWarning: options.onSessionEvent === undefined && !(noConnectWarning in options),
    isPaced: isPaced in options,
    logger: options.logger === undefined ? undefined : adaptLogger(options.logger),
    tracer: options.tracer,
    stallGuard: options.stallGuard ?? false,
    clock: options.clock ?? new NodeClock(),
    network: options.network ?? (tls === undefined ? new NodeNetwork() : new NodeTlsNetwork(tls)),
    random: options.random ?? new NodeRandom(),
  };
  if (settings.stallGuard && javaScriptRuntime.asyncHooks === "nothing") {
    throw new ClientOptionError(
      `stallGuard: not supported on ${javaScriptRuntime.name}, which ignores node:async_hooks. Remove the option and read zk.state before you rely on the session, or use Node.js.`,
    );
  }
  const backoffProblem = optionsProblem(settings.backoff ?? {}, BACKOFF_OPTION_TYPES);
  if (backoffProblem !== undefined) throw new ClientOptionError(`backoff: ${backoffProblem}`);
  for (const identity of settings.auth) {
    const problem = credentialProblem(identity ?? {});
    if (problem !== undefined) throw new ClientOptionError(`auth: ${problem}`);
  }
  const problem = settings.sasl === undefined ? undefined : saslProblem(settings.sasl);
  if (problem !== undefined) throw new ClientOptionError(`sasl: ${problem}`);
  const suggestion =
    settings.failureDetector === undefined ? undefined : validateDetectorChoice(settings.failureDetector);
  if (suggestion !== undefined)
    throw new ClientOptionError(`failureDetector, such as { kind: "phi" }: write ${suggestion}`);
  if (settings.sessionTimeoutMs > 0x7fffffff)
    throw new ClientOptionError("sessionTimeoutMs must fit in a signed 32-bit integer");
  return settings;
}
