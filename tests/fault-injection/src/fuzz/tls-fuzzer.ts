import { connect as connectTcp, type Socket } from "node:net";
import { Duplex } from "node:stream";
import { connect, createSecureContext } from "node:tls";
import type { SeededRandom } from "@vivarium/core/runtime";
import { certificates } from "./certificates.ts";
import type { Fuzzer, Target } from "./fuzzer.ts";
import { extended, flipBits, pick, truncated } from "./mutations.ts";

const RESPONSE_DEADLINE_MS = 20_000;
/** The latest offset at which the stream is corrupted. It covers the handshake and the first application records. */
const MAX_CORRUPTION_OFFSET = 3000;
/** An incomplete ZooKeeper frame, so that the server keeps reading. */
const FRAME = new Uint8Array(4000);
FRAME.set([0, 1]);

const mutations = {
  "flipped bits": flipBits,
  truncated: truncated,
  "inserted bytes": extended,
  "a duplicated packet": (_random: SeededRandom, bytes: Uint8Array) => new Uint8Array(Buffer.concat([bytes, bytes])),
} as const;

const contexts = (["TLSv1.2", "TLSv1.3"] as const).map((version) => {
  return { version, secureContext: createSecureContext({ ...certificates("bob"), maxVersion: version }) };
});

/**
 * A real TLS client whose output is corrupted in transit: in the ClientHello, the certificate, the signature or the
 * application records. The server must close the connection, and no data after the corruption may reach the ZooKeeper
 * protocol.
 */
export class TlsFuzzer implements Fuzzer {
  readonly #port: number;
  readonly #random: SeededRandom;

  constructor({ port, random }: Target) {
    this.#port = port;
    this.#random = random;
  }

  fuzz(): Promise<string[]> {
    const random = this.#random;
    const name = pick(random, Object.keys(mutations) as (keyof typeof mutations)[]);
    const { version, secureContext } = pick(random, contexts);
    const mutation = {
      at: random.int(MAX_CORRUPTION_OFFSET),
      by: (bytes: Uint8Array) => mutations[name](random, bytes),
    };
    return new Promise((resolve, reject) => {
      const tcp = connectTcp({ port: this.#port, host: "127.0.0.1", noDelay: true });
      const deadline = setTimeout(() => {
        tcp.destroy();
        reject(new Error(`${version}, ${name}: the connection was not closed within ${RESPONSE_DEADLINE_MS} ms`));
      }, RESPONSE_DEADLINE_MS);
      tcp.on("error", () => {});
      tcp.on("close", () => {
        clearTimeout(deadline);
        client.destroy();
        resolve([`${version}: ${name}`]);
      });
      const client = connect({ secureContext, socket: corruptingStream(tcp, mutation), servername: "localhost" });
      client.on("error", () => tcp.destroy());
      client.on("secureConnect", () => client.end(FRAME));
    });
  }
}

/** Wraps a socket so that the outgoing stream is corrupted from byte `at` to the end of that write, and then ended. */
function corruptingStream(tcp: Socket, { at, by }: { at: number; by: (bytes: Uint8Array) => Uint8Array }): Duplex {
  let sent = 0;
  const stream = new Duplex({
    read: () => void tcp.resume(),
    write(chunk: Buffer, _encoding, done) {
      const from = at - sent;
      sent += chunk.length;
      const isHit = from >= 0 && from < chunk.length;
      if (!isHit) return void tcp.write(chunk, () => done());
      // End the stream. Otherwise the server might wait for missing bytes until its handshake timeout.
      tcp.end(Buffer.concat([chunk.subarray(0, from), by(chunk.subarray(from))]), () => done());
    },
    final(done) {
      tcp.end(done);
    },
  });
  tcp.on("data", (chunk) => void (stream.push(chunk) || tcp.pause()));
  tcp.on("end", () => stream.push(null));
  return stream;
}
