/** Integer codecs that are compatible with the counters of Curator and kazoo. */
import { CodecError, type DataCodec } from "@vivarium/client";

/** The encoding of a counter: a big-endian Java `int` or `long` ("curator"), or decimal digits ("kazoo"). */
export type NumberFormat = "curator" | "kazoo";

/** Returns the codec for a Java `int` (4 bytes) or `long` (8 bytes). Only safe integers are supported. */
export function bigEndian(sizeBytes: 4 | 8): DataCodec<number> {
  const min = sizeBytes === 4 ? -(2 ** 31) : Number.MIN_SAFE_INTEGER;
  const max = sizeBytes === 4 ? 2 ** 31 - 1 : Number.MAX_SAFE_INTEGER;
  return {
    encode: (value) => {
      checkRange(value, min, max);
      const data = Buffer.alloc(sizeBytes);
      if (sizeBytes === 4) data.writeInt32BE(value);
      else data.writeBigInt64BE(BigInt(value));
      return data;
    },
    decode: (data, path) => {
      if (data?.length !== sizeBytes) throw notANumber(path, data, `${sizeBytes} bytes, big-endian`);
      return toSafeInteger(sizeBytes === 4 ? data.readInt32BE() : data.readBigInt64BE(), path);
    },
  };
}

/** The codec of kazoo's `Counter`: decimal text such as "-17". */
export const decimal: DataCodec<number> = {
  encode: (value) => {
    checkRange(value, Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER);
    return String(value);
  },
  decode: (data, path) => {
    const text = data?.toString("latin1") ?? "";
    if (!/^-?\d+$/.test(text)) throw notANumber(path, data, "decimal digits");
    // Not BigInt, which is super-linear in the number of digits. "-0" is 0.
    return toSafeInteger(Number(text) || 0, path);
  },
};

function toSafeInteger(value: number | bigint, path: string): number {
  if (Number.isSafeInteger(Number(value))) return Number(value);
  throw new CodecError(
    path,
    `${value} exceeds 2^53 and cannot be represented as a number; reset the counter, or use AtomicValue<bigint>`,
  );
}

function checkRange(value: number, min: number, max: number): void {
  if (!Number.isSafeInteger(value) || value < min || value > max) {
    throw new RangeError(`${value} is not an integer from ${min} to ${max}; nothing was written`);
  }
}

function notANumber(path: string, data: Buffer | null, expected: string): CodecError {
  const remedy = "check the path and the format option";
  return new CodecError(
    path,
    `${data?.length ?? 0} bytes of data are not a number in the expected format (${expected}); ${remedy}`,
  );
}
