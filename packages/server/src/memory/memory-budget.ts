import {
  invariant,
  type MemoryAccount,
  type MemoryAccounts,
  type MemoryConsumer,
  type MemoryKind,
} from "@vivarium/core/base";

const TURNOVER_BYTES = 4 << 20;

/**
 * The share of the floor that sheddable consumers may always keep, however much the other consumers hold. Otherwise a
 * burst of replication would disconnect every client, although closing idle connections frees almost nothing.
 */
const MIN_SHEDDABLE_SHARE = 1 / 4;

/**
 * The weight of an established consumer's bytes when the budget chooses a consumer to shed. This favours long-lived
 * clients, which may briefly hold the most while they read a large node. An attacker has to reconnect after being shed,
 * so its consumers are always new.
 */
const ESTABLISHED_WEIGHT = 1 / 4;

/**
 * The weight of output that waits for an I/O thread or for its encryption. Otherwise the kernel would already have taken it,
 * so it says little about the client. It is not 0, so that a flood of such output is still traced to its owner.
 */
const IN_TRANSIT_WEIGHT = 1 / 32;

/** One scan of the accounts selects consumers that hold this share of the candidates' bytes. */
const SCAN_SHARE = 1 / 16;

/**
 * If a charge sheds small consumers, it also frees this share of the limit, unless a large consumer is next. Otherwise each new
 * connection would cause a scan.
 */
const MARGIN_SHARE = 1 / 256;

/** A consumer is small if it holds less than this share of that margin. */
const SMALL_SHARE = 1 / 8;

/**
 * Protected consumers are shed too if the unprotected ones hold less than this share of all. Otherwise an attacker that stays
 * below `protectedBytes` could get small, legitimate consumers shed.
 */
const MIN_UNPROTECTED_SHARE = 1 / 8;

/**
 * An owner's stalled consumers go first while they hold this share of its bytes. A few idle connections must not be closed in
 * place of a busy one that holds nearly everything.
 */
const MIN_STALLED_SHARE = 1 / 4;

/**
 * Its new consumers go next while they have this share of the remaining weight, so that they do not get a long-lived client
 * closed for one large reply.
 */
const MIN_RECENT_SHARE = 1 / 2;

/** A new consumer below this share of the largest does not count, because hundreds would have to be closed in its place. */
const TINY_SHARE = 1 / 16;

/** Among the consumers of its owner, an established one keeps this share of its weight, however much of its output is new. */
const MIN_WEIGHT_SHARE = 1 / 16;

const EXHAUSTED = "the memory budget is exhausted; disconnected its largest consumer";

/**
 * One limit for all buffers that clients and peers can grow. When a charge exceeds the limit, the budget sheds
 * consumers (drops their buffers) until the rest fits. It picks the owner that holds the most, and sheds that owner's
 * largest consumer. See docs/internals/memory.md.
 *
 * @example
 * const account = budget.open({ kind: "gateway", owner: address, shed: () => response.destroy() });
 * if (account.charge(chunk.length)) response.write(chunk, () => account.release(chunk.length));
 * response.on("close", () => account.close());
 */
export class MemoryBudget implements MemoryAccounts {
  /** Called for each consumer that is shed, before the consumer's `shed` method. */
  onShed: (consumer: MemoryConsumer, bytes: number, reason: string) => void = () => {};
  /** Called whenever another 4 MiB have been charged, whether or not they were released since. */
  onTurnover: () => void = () => {};
  readonly #ledger: Ledger = {
    accounts: new Set(),
    usedBytes: 0,
    sheddableBytes: 0,
    grown: (bytes) => this.#onGrowth(bytes),
    shed: (account, reason) => this.#shed(account, reason),
  };
  #turnoverBytes = 0;
  readonly #shedCounts = new Map<MemoryKind, number>();
  #floorBytes: number;
  #limitBytes: number;
  #isShedding = false;

  /** @param floorBytes default: no limit */
  constructor(floorBytes = Number.POSITIVE_INFINITY) {
    this.#floorBytes = floorBytes;
    this.#limitBytes = floorBytes;
  }

  get floorBytes(): number {
    return this.#floorBytes;
  }

  /** The limit in bytes, including borrowed memory. */
  get limitBytes(): number {
    return this.#limitBytes;
  }

  /** Changes the limit to the sum of both sizes. Lowering it sheds consumers at once. */
  resize(floorBytes: number, borrowedBytes = 0): void {
    this.#floorBytes = floorBytes;
    this.#limitBytes = floorBytes + borrowedBytes;
    this.#enforce(0);
  }

  get usedBytes(): number {
    return this.#ledger.usedBytes;
  }

  /**
   * Returns the bytes held by consumers of one kind. It visits every account, so use it for metrics and not per
   * request.
   */
  usedBytesOf(kind: MemoryKind): number {
    return sumOf(this.accountsOf(kind));
  }

  /** Returns the open accounts of one kind, oldest first. */
  accountsOf(kind: MemoryKind): MemoryAccount[] {
    return [...this.#ledger.accounts].filter(({ consumer }) => consumer.kind === kind);
  }

  /** How many consumers of one kind have been shed. */
  shedCountOf(kind: MemoryKind): number {
    return this.#shedCounts.get(kind) ?? 0;
  }

  open(consumer: MemoryConsumer): MemoryAccount {
    const account = new BudgetAccount(this.#ledger, consumer);
    this.#ledger.accounts.add(account);
    return account;
  }

  #exceeds(bytes: number): boolean {
    const { usedBytes, sheddableBytes } = this.#ledger;
    return usedBytes > bytes && sheddableBytes > MIN_SHEDDABLE_SHARE * this.#floorBytes;
  }

  #onGrowth(bytes: number): void {
    this.#enforce(MARGIN_SHARE);
    this.#turnoverBytes += bytes;
    if (this.#turnoverBytes < TURNOVER_BYTES) return;
    this.#turnoverBytes = 0;
    this.onTurnover();
  }

  #enforce(marginShare: number): void {
    if (!this.#exceeds(this.#limitBytes) || this.#isShedding) return;
    const marginBytes = marginShare * this.#limitBytes;
    let targetBytes = this.#limitBytes;
    this.#isShedding = true;
    try {
      while (this.#exceeds(targetBytes)) {
        const victims = chooseVictims(this.#ledger.accounts);
        if (victims.length === 0) return;
        for (const victim of victims) {
          const isSmall = victim.bytes < SMALL_SHARE * marginBytes;
          if (!this.#exceeds(isSmall ? targetBytes : this.#limitBytes)) return;
          targetBytes = this.#limitBytes - (isSmall ? marginBytes : 0);
          victim.shed(EXHAUSTED);
        }
      }
    } finally {
      this.#isShedding = false;
    }
  }

  #shed(account: BudgetAccount, reason: string): void {
    const { consumer, bytes } = account;
    account.close();
    this.#shedCounts.set(consumer.kind, this.shedCountOf(consumer.kind) + 1);
    this.onShed(consumer, bytes, reason);
    consumer.shed?.(bytes);
  }
}

interface Ledger {
  readonly accounts: Set<BudgetAccount>;
  usedBytes: number;
  sheddableBytes: number;
  grown(bytes: number): void;
  shed(account: BudgetAccount, reason: string): void;
}

class BudgetAccount implements MemoryAccount {
  readonly consumer: MemoryConsumer;
  bytes = 0;
  isOpen = true;
  readonly #ledger: Ledger;

  constructor(ledger: Ledger, consumer: MemoryConsumer) {
    this.#ledger = ledger;
    this.consumer = consumer;
  }

  charge(bytes: number): boolean {
    return this.set(this.bytes + bytes);
  }

  release(bytes: number): void {
    this.set(this.bytes - bytes);
  }

  set(bytes: number): boolean {
    if (!this.isOpen) return false;
    invariant(bytes >= 0, "a memory account released more than it was charged");
    const growthBytes = bytes - this.bytes;
    this.bytes = bytes;
    this.#ledger.usedBytes += growthBytes;
    if (this.consumer.shed !== undefined) this.#ledger.sheddableBytes += growthBytes;
    if (growthBytes > 0) this.#ledger.grown(growthBytes);
    return this.isOpen;
  }

  close(): void {
    this.set(0);
    this.isOpen = false;
    this.#ledger.accounts.delete(this);
  }

  shed(reason: string): void {
    if (this.isOpen) this.#ledger.shed(this, reason);
  }
}

/** An account that may be shed. */
interface Candidate {
  readonly account: BudgetAccount;
  readonly weight: number;
  /** The weight of its owner once the candidates before it have been shed. */
  ownerWeight: number;
}

/** Returns the next accounts to shed, in order. Each is from the owner that then holds the most. */
function chooseVictims(accounts: Iterable<BudgetAccount>): BudgetAccount[] {
  const sheddable = [...accounts].filter(({ consumer, bytes }) => consumer.shed !== undefined && bytes > 0);
  const unprotected = sheddable.filter(({ consumer, bytes }) => bytes > (consumer.protectedBytes ?? 0));
  const eligible = sumOf(unprotected) >= MIN_UNPROTECTED_SHARE * sumOf(sheddable) ? unprotected : sheddable;
  const ranked: Candidate[] = [];
  for (const candidates of groupByOwner(eligible)) {
    let ownerWeight = totalWeightOf(candidates);
    for (const candidate of inSheddingOrder(candidates)) {
      candidate.ownerWeight = ownerWeight;
      ownerWeight -= candidate.weight;
      ranked.push(candidate);
    }
  }
  // The sort is stable, so the oldest goes first on a tie.
  ranked.sort((a, b) => b.ownerWeight - a.ownerWeight);
  const victims: BudgetAccount[] = [];
  let remainingBytes = SCAN_SHARE * sumOf(eligible);
  for (const { account } of ranked) {
    victims.push(account);
    remainingBytes -= account.bytes;
    if (remainingBytes <= 0) break;
  }
  return victims;
}

/** Orders the candidates of one owner. */
function inSheddingOrder(candidates: Candidate[]): Candidate[] {
  if (candidates.length === 1) return candidates;
  const sorted = candidates
    .map((candidate) => ({ candidate, weight: weightWithinOwner(candidate) }))
    .sort((a, b) => b.weight - a.weight)
    .map(({ candidate }) => candidate);
  const isStalled = ({ account }: Candidate) => account.consumer.isProgressing?.() !== true;
  const stalled = takeWhileSignificant(sorted, {
    isPreferred: isStalled,
    sizeOf: ({ account }) => account.bytes,
    share: MIN_STALLED_SHARE,
  });
  const others = sorted.filter((candidate) => !stalled.has(candidate));
  const leastBytes = TINY_SHARE * others.reduce((most, { account }) => Math.max(most, account.bytes), 0);
  const isRecent = ({ account }: Candidate) =>
    account.consumer.isEstablished?.() !== true && account.bytes >= leastBytes;
  const recent = takeWhileSignificant(others, {
    isPreferred: isRecent,
    sizeOf: ({ weight }) => weight,
    share: MIN_RECENT_SHARE,
  });
  return [...new Set([...stalled, ...recent, ...others])];
}

/** The new output of a new consumer counts fully, because an attacker's connections all fill up within one turn. */
function weightWithinOwner({ account, weight }: Candidate): number {
  const { consumer } = account;
  if (consumer.isEstablished?.() !== true) return weight;
  return Math.max(MIN_WEIGHT_SHARE * weight, weightOf(account, consumer.newBytes?.()));
}

/** Takes the preferred candidates in order, for as long as those that are left have this share of all that are left. */
function takeWhileSignificant(
  candidates: readonly Candidate[],
  rule: { isPreferred(candidate: Candidate): boolean; sizeOf(candidate: Candidate): number; share: number },
): Set<Candidate> {
  const totalOf = (some: readonly Candidate[]) => some.reduce((sum, candidate) => sum + rule.sizeOf(candidate), 0);
  const preferred = candidates.filter(rule.isPreferred);
  const [preferredSize, totalSize] = [totalOf(preferred), totalOf(candidates)];
  const taken = new Set<Candidate>();
  let takenSize = 0;
  for (const candidate of preferred) {
    if (preferredSize - takenSize < rule.share * (totalSize - takenSize)) break;
    taken.add(candidate);
    takenSize += rule.sizeOf(candidate);
  }
  return taken;
}

function weightOf({ consumer, bytes: allBytes }: BudgetAccount, ignoredBytes = 0): number {
  const bytes = Math.max(0, allBytes - ignoredBytes);
  const inTransitBytes = Math.min(bytes, consumer.inTransitBytes?.() ?? 0);
  const weight = bytes - inTransitBytes + IN_TRANSIT_WEIGHT * inTransitBytes;
  return consumer.isEstablished?.() === true ? ESTABLISHED_WEIGHT * weight : weight;
}

function totalWeightOf(candidates: readonly Candidate[]): number {
  return candidates.reduce((sum, { weight }) => sum + weight, 0);
}

function groupByOwner(accounts: readonly BudgetAccount[]): Iterable<Candidate[]> {
  const candidates = accounts.map((account) => ({ account, weight: weightOf(account), ownerWeight: 0 }));
  return Map.groupBy(candidates, ({ account }) => account.consumer.owner ?? account).values();
}

function sumOf(accounts: readonly MemoryAccount[]): number {
  return accounts.reduce((sum, { bytes }) => sum + bytes, 0);
}
