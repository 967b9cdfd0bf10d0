import type { BorrowedReader } from "@vivarium/core/jute";
import { ErrorCode, OpCode, type Tenant, VirtualPath } from "@vivarium/core/protocol";
import { type Clock, type Logger, LogThrottle, type Timer } from "@vivarium/core/runtime";
import type { ServerConfig } from "../../config/index.ts";
import { type ClientConnection, PauseReason, type PendingRequest } from "../../connections/index.ts";
import type { ServerStats, TenantCounters } from "../../metrics/index.ts";
import { type AuthRegistry, type DataTree, isSuperuser } from "../../tree/index.ts";
import { identityOf, nameOf, operationsOf, type PathOperation } from "../request-summary.ts";
import { Rate, SHARED } from "./rate.ts";
import { countersOf } from "./tenant-usage.ts";

/** Exempt requests: those that a client needs to keep or close its session and to restore its watches. */
const exempt = new Set<number>([OpCode.ping, OpCode.closeSession, OpCode.setWatches, OpCode.setWatches2]);
/**
 * The longest delay of a request, as a fraction of the session timeout. Clients ping after a third of their timeout,
 * and disconnect after two thirds without a response.
 */
const SHARE_OF_TIMEOUT = 1 / 4;
/** The longest delay of a request in a session with a long timeout. */
const MAX_WAIT_MS = 2000;
/** Pauses end at multiples of this time. Evenly spaced writes would each need their own fsync and packets, at all clients' cost. */
const PAUSE_STEP_MS = 10;
/** A tenant is charged one more request for each time that a request or a reply has this size. */
const BYTES_PER_REQUEST = 4096;

interface RateLimitsHost {
  readonly config: ServerConfig;
  readonly tree: DataTree;
  readonly auth: AuthRegistry;
  readonly stats: ServerStats;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly listener: { postpone(connection: ClientConnection): void };
}

/** What is kept for one version of a tenant's definition, so that a new limit applies at once. */
interface TenantState {
  /** Undefined if the tenant has no rate limit. */
  readonly rate: Rate | undefined;
  readonly counters: TenantCounters;
  /** The map that holds `counters`. `srst` replaces it. */
  readonly allCounters: ServerStats["tenants"];
}

/** What one request costs a rule or a tenant. */
interface Charge {
  readonly rate: Rate | undefined;
  readonly account: string;
  count: number;
  /** Undefined for a rule. */
  readonly counters: TenantCounters | undefined;
}

/**
 * Enforces the rateLimit.X rules and the rate limits of tenants during one term, and counts the requests of tenants. A
 * client that is too fast is slowed down, which works with every client library. A request is refused only if it would
 * have to wait too long.
 *
 *   request ─┬─► wait is short enough ─► executed; the connection is paused for the wait
 *            └─► otherwise ─► THROTTLEDOP, not charged; the connection is paused if refusals are too frequent
 *
 * Invariant: a rate limit never expires a session. Pings wait behind requests, so a pause lasts at most a fraction of
 * the session timeout, and the listener keeps a paused connection's session alive.
 */
export class RateLimits {
  readonly #host: RateLimitsHost;
  readonly #rules: readonly Rate[];
  readonly #tenants = new WeakMap<Tenant, TenantState>();
  readonly #pauses = new WeakMap<ClientConnection, { readonly timer: Timer; readonly endMs: number }>();
  readonly #maxWaitMs: number;
  readonly #log: LogThrottle;

  constructor(host: RateLimitsHost, maxWaitMs = MAX_WAIT_MS) {
    this.#host = host;
    this.#rules = host.config.rateRules.map((rule) => new Rate(rule));
    this.#maxWaitMs = maxWaitMs;
    this.#log = new LogThrottle({ logger: host.logger, clock: host.clock });
  }

  /** False if there is no rule and no tenant. The other methods need not be called then. */
  get isInUse(): boolean {
    return this.#rules.length > 0 || !this.#host.tree.tenants.isEmpty;
  }

  /** Charges a request before it is executed, and may set its `refusal`. `reader` is at the start of the body, and is left there. */
  onRequest(connection: ClientConnection, request: PendingRequest, reader: BorrowedReader, nowMs: number): void {
    if (exempt.has(request.type) || request.refusal !== ErrorCode.OK) return;
    const charges = this.#chargesFor(connection, request, reader);
    const remainingWaitMs = this.#remainingWaitMs(connection, request, nowMs);
    for (const { counters, count } of charges) if (counters !== undefined) counters.requests += count;
    for (const charge of charges) {
      const { rate, account } = charge;
      if (rate === undefined || rate.waitMs(account, nowMs) <= remainingWaitMs) continue;
      request.refusal = ErrorCode.THROTTLEDOP;
      this.#countThrottled(rate, charge, this.#host.stats.rateRefusals);
      return this.#slowDownRefusals(connection, { ...charge, rate }, request, nowMs);
    }
    this.#charge(connection, charges, remainingWaitMs, nowMs);
  }

  /** Charges tenants for the size of the reply to a read. `reader` is as in `onRequest`. */
  onReply(connection: ClientConnection, request: PendingRequest, reader: BorrowedReader, sizeBytes: number): void {
    if (sizeBytes < BYTES_PER_REQUEST || this.#host.tree.tenants.isEmpty) return;
    const charges = this.#tenantCharges(connection, operationsOf(request.type, reader));
    for (const charge of charges) {
      charge.count = countForSize(charge, sizeBytes);
      if (charge.counters !== undefined) charge.counters.requests += charge.count;
    }
    const nowMs = this.#host.clock.monotonicMs();
    this.#charge(connection, charges, this.#remainingWaitMs(connection, request, nowMs), nowMs);
  }

  #remainingWaitMs({ session }: ClientConnection, { receivedMs }: PendingRequest, nowMs: number): number {
    const longestWaitMs = Math.min(this.#maxWaitMs, (session?.timeoutMs ?? 0) * SHARE_OF_TIMEOUT);
    return Math.max(0, receivedMs + longestWaitMs - nowMs);
  }

  #chargesFor(connection: ClientConnection, { type, size }: PendingRequest, reader: BorrowedReader): Charge[] {
    const { config, tree } = this.#host;
    let operations = tree.tenants.isEmpty ? undefined : operationsOf(type, reader);
    const charges = operations === undefined ? [] : this.#tenantCharges(connection, operations);
    for (const charge of charges) charge.count += countForSize(charge, size);
    for (const rate of this.#rules) {
      const account = rate.accountOf(connection, type);
      if (account === undefined) continue;
      operations ??= operationsOf(type, reader);
      // Until a client has read the features, pings do not keep its locks. See docs/internals/lock-timing.md.
      if (type === OpCode.getData && config.extensionsEnabled && operations[0]?.path === VirtualPath.extensions) break;
      const count = rate.count(operations);
      if (count > 0) charges.push({ rate, account, count, counters: undefined });
    }
    return charges;
  }

  /** Counts the operations for each tenant of which the client is a member, and records that the client uses it. */
  #tenantCharges(connection: ClientConnection, operations: readonly PathOperation[]): Charge[] {
    const { tree, auth } = this.#host;
    if (isSuperuser(connection.authInfo)) return [];
    const counts = new Map<Tenant, number>();
    for (const { path } of operations) {
      const tenant = tree.tenants.of(path);
      if (tenant !== undefined) counts.set(tenant, (counts.get(tenant) ?? 0) + 1);
    }
    const charges: Charge[] = [];
    for (const [tenant, count] of counts) {
      if (!auth.isMember(tenant, connection.authInfo)) continue;
      connection.usedTenants ??= new Set();
      connection.usedTenants.add(tenant.name);
      const { rate, counters } = this.#stateOf(tenant);
      charges.push({ rate, account: SHARED, count, counters });
    }
    return charges;
  }

  #stateOf(tenant: Tenant): TenantState {
    const allCounters = this.#host.stats.tenants;
    let state = this.#tenants.get(tenant);
    if (state?.allCounters === allCounters) return state;
    state = { rate: state?.rate ?? rateOf(tenant), counters: countersOf(this.#host, tenant), allCounters };
    this.#tenants.set(tenant, state);
    return state;
  }

  #charge(connection: ClientConnection, charges: readonly Charge[], remainingWaitMs: number, nowMs: number): void {
    let pauseMs = 0;
    for (const charge of charges) {
      const { rate, account, count } = charge;
      if (rate === undefined) continue;
      rate.charge(account, count, nowMs);
      const waitMs = Math.min(rate.waitMs(account, nowMs), remainingWaitMs);
      if (waitMs > 0) this.#countThrottled(rate, charge, this.#host.stats.rateWaits);
      pauseMs = Math.max(pauseMs, waitMs);
    }
    if (pauseMs > 0) this.#pause(connection, pauseMs, nowMs);
  }

  #countThrottled({ rule }: Rate, { counters, count }: Charge, byRule: Map<string, number>): void {
    if (counters !== undefined) counters.throttled += count;
    else byRule.set(rule.name, (byRule.get(rule.name) ?? 0) + 1);
  }

  /** Without this pause, clients that retry at once would keep the server busy with refusals. */
  #slowDownRefusals(
    connection: ClientConnection,
    { rate, account, count, counters }: Charge & { readonly rate: Rate },
    { size, receivedMs }: PendingRequest,
    nowMs: number,
  ): void {
    const waitMs = rate.refuse(account, Math.max(count, Math.floor(size / BYTES_PER_REQUEST)), nowMs);
    // The pauses for the requests of one read from the socket add up, and a ping may be the last of them.
    const latestMs = receivedMs + (connection.session?.timeoutMs ?? 0) * SHARE_OF_TIMEOUT;
    const pauseMs = Math.min(waitMs, this.#maxWaitMs, latestMs - nowMs);
    if (pauseMs > 0) this.#pause(connection, pauseMs, nowMs);
    this.#log.warn("refused a request that exceeds a rate limit", {
      ...(counters === undefined ? { rule: `rateLimit.${rate.rule.name}` } : { tenant: rate.rule.name }),
      client: connection.describe(),
      identity: nameOf(identityOf(connection)),
    });
  }

  /** Pauses a connection, or extends its pause. */
  #pause(connection: ClientConnection, pauseMs: number, nowMs: number): void {
    const current = this.#pauses.get(connection);
    const endMs = Math.ceil((nowMs + pauseMs) / PAUSE_STEP_MS) * PAUSE_STEP_MS;
    if (current !== undefined && current.endMs >= endMs) return;
    current?.timer.cancel();
    const { readControl } = connection.receiveBuffer;
    readControl.pause(PauseReason.rate);
    const unpause = () => {
      this.#pauses.delete(connection);
      if (connection.state !== "open") return;
      // Keep the socket paused until buffered requests are processed, because new input would overwrite their arrival
      // time.
      readControl.pause(PauseReason.input);
      readControl.clear(PauseReason.rate);
      this.#host.listener.postpone(connection);
    };
    const timer = this.#host.clock.setTimer(Math.ceil(endMs - nowMs), unpause, { background: true });
    this.#pauses.set(connection, { timer, endMs });
  }
}

/**
 * What a tenant is charged for the size of a request or a reply. With the request itself, that is at most one second's
 * allowance per MiB. Otherwise one megabyte at a rate of 10 would have all members refused for 23 seconds.
 */
function countForSize({ rate }: Charge, sizeBytes: number): number {
  const count = Math.floor(sizeBytes / BYTES_PER_REQUEST);
  const mebibytes = Math.max(1, Math.round(sizeBytes / 2 ** 20));
  return rate === undefined ? count : Math.min(count, mebibytes * rate.rule.perSecond - 1);
}

function rateOf({ name, path, limits }: Tenant): Rate | undefined {
  if (limits.rate === undefined) return undefined;
  return new Rate({ name, perSecond: limits.rate, of: "requests", below: path, identity: undefined });
}
