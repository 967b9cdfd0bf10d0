/** Traffic captured between Apache ZooKeeper 3.9.5 servers. See the README in packages/core/src/protocol/testdata. */
import { readFileSync } from "node:fs";

export interface CapturedMessage {
  readonly from: number;
  readonly kind: string;
  readonly hex?: string;
  readonly value?: Readonly<Record<string, unknown>>;
}

export interface CapturedConnection {
  readonly scene: string;
  readonly port: "election" | "quorum";
  readonly dialer: number;
  readonly acceptor: number;
  readonly messages: readonly CapturedMessage[];
}

const file = new URL("../../../../core/src/protocol/testdata/quorum-3.9.5.json", import.meta.url);
const captured = JSON.parse(readFileSync(file, "utf8")) as CapturedConnection[];

export const capturedElections = captured.filter(({ port }) => port === "election");
export const capturedQuorums = captured.filter(({ port }) => port === "quorum");

/** The messages that server `from` sent on a connection. */
export function sentBy({ messages }: CapturedConnection, from: number): (CapturedMessage & { bytes: Uint8Array })[] {
  return messages.flatMap((message) => {
    if (message.from !== from || message.hex === undefined) return [];
    return [{ ...message, bytes: Uint8Array.from(Buffer.from(message.hex, "hex")) }];
  });
}

/** Splits `bytes` into chunks of at most `size` bytes. */
export function splitIntoChunks(bytes: Uint8Array, size: number): Uint8Array[] {
  const parts: Uint8Array[] = [];
  for (let offset = 0; offset < bytes.length; offset += size) parts.push(bytes.slice(offset, offset + size));
  return parts;
}

export function concatBytes(parts: readonly Uint8Array[]): Uint8Array {
  return Uint8Array.from(Buffer.concat(parts));
}
