type Method = (this: unknown, ...args: unknown[]) => unknown;

/** A function to patch, and how to compute the number of bytes that a call copied. */
interface Copier {
  readonly owner: object;
  readonly name: string;
  bytes(args: readonly unknown[], result: unknown, self: unknown): number;
}

const typedArray: object = Object.getPrototypeOf(Uint8Array.prototype);
const sizeOf = (value: unknown): number => (value as ArrayBufferView).byteLength;

const copiers: readonly Copier[] = [
  {
    owner: typedArray,
    name: "set",
    bytes: ([from], _, self) => (from as ArrayLike<unknown>).length * (self as Uint8Array).BYTES_PER_ELEMENT,
  },
  { owner: typedArray, name: "slice", bytes: (_, result) => sizeOf(result) },
  { owner: typedArray, name: "copyWithin", bytes: ([, from = 0, to], _, self) => copiedWithin(self, from, to) },
  { owner: ArrayBuffer.prototype, name: "slice", bytes: (_, result) => sizeOf(result) },
  { owner: Buffer.prototype, name: "copy", bytes: (_, result) => result as number },
  { owner: Buffer, name: "concat", bytes: (_, result) => sizeOf(result) },
  { owner: Buffer, name: "from", bytes: ([from], result) => (isCopied(from) ? sizeOf(result) : 0) },
];

const isCopied = (from: unknown): boolean => ArrayBuffer.isView(from) || Array.isArray(from);

function copiedWithin(self: unknown, from: unknown, to: unknown): number {
  const { length, BYTES_PER_ELEMENT } = self as Uint8Array;
  return Math.max(0, ((to as number | undefined) ?? length) - (from as number)) * BYTES_PER_ELEMENT;
}

/**
 * Counts copied bytes by patching the functions that copy memory: `set`, `slice` and `copyWithin` of typed arrays,
 * `copy`, `concat` and `from` of Buffer, `ArrayBuffer.slice`, and the Uint8Array constructor. The patches are global
 * and slow, so use the meter only in a dedicated process.
 *
 * It does not see byte-by-byte copies in JavaScript (jute uses them for strings and short values), DataView writes, or
 * copies inside Node.js.
 */
export class CopyMeter {
  bytes = 0;
  #restore: (() => void)[] = [];
  #paused = false;

  start(): void {
    for (const copier of copiers) this.#replace(copier);
    this.#replaceUint8Array();
  }

  stop(): void {
    for (const restore of this.#restore.splice(0)) restore();
  }

  /** Runs `act` without counting its copies. Used for work that is not the server's. */
  without<T>(act: () => T): T {
    const before = this.#paused;
    this.#paused = true;
    try {
      return act();
    } finally {
      this.#paused = before;
    }
  }

  #count(bytes: number): void {
    if (!this.#paused) this.bytes += bytes;
  }

  #replace({ owner, name, bytes }: Copier): void {
    const original = Reflect.get(owner, name) as Method;
    const meter = this;
    const replacement: Method = function (...args) {
      // If one patched function calls another, count the copy only once.
      const result = meter.without(() => original.apply(this, args));
      meter.#count(bytes(args, result, this));
      return result;
    };
    Reflect.set(owner, name, replacement);
    this.#restore.push(() => Reflect.set(owner, name, original));
  }

  #replaceUint8Array(): void {
    const original = globalThis.Uint8Array;
    const construct = (target: typeof Uint8Array, args: unknown[], newTarget: unknown): object => {
      const array: object = Reflect.construct(target, args, newTarget as typeof Uint8Array);
      if (isCopied(args[0])) this.#count(sizeOf(array));
      return array;
    };
    globalThis.Uint8Array = new Proxy(original, { construct });
    this.#restore.push(() => {
      globalThis.Uint8Array = original;
    });
  }
}
