// Proxies the traffic between the servers of an ensemble, so that it can be recorded, delayed and cut. There is one
// proxy per ordered pair of servers and port. Servers address each other as `member-N`, and a per-server hosts file
// (the JVM's jdk.net.hosts.file) resolves that name to a proxy. Configuration and election messages are therefore the
// same as without proxies. Member N listens on 127.S.0.N, and the proxy from M to N on 127.S.M.N.

import { mkdtempSync, writeFileSync } from "node:fs";
import { connect, createServer, type Server, type Socket } from "node:net";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";

/** There is one object per connection. */
export interface Link {
  readonly port: "quorum" | "election";
  readonly dialer: number;
  readonly acceptor: number;
}

/** `chunk` is null at the end of the stream. */
export type OnChunk = (link: Link, from: number, chunk: Buffer | null) => void;

export interface LinksOptions {
  readonly sids: readonly number[];
  readonly quorumPort?: number;
  readonly electionPort?: number;
  readonly onChunk?: OnChunk;
}

/** One direction of a connection. */
interface Wire {
  readonly from: number;
  readonly to: number;
  flush(): void;
  destroy(): void;
}

export class Links {
  readonly quorumPort: number;
  readonly electionPort: number;
  readonly #subnet = 16 + Math.floor(Math.random() * 200);
  readonly #dir = mkdtempSync(join(tmpdir(), "interop-links-"));
  readonly #servers: Server[] = [];
  readonly #wires = new Set<Wire>();
  readonly #held = new Set<string>();
  readonly #onChunk: OnChunk;
  readonly #sids: readonly number[];

  private constructor({ sids, quorumPort = 2888, electionPort = 3888, onChunk = () => {} }: LinksOptions) {
    this.quorumPort = quorumPort;
    this.electionPort = electionPort;
    this.#onChunk = onChunk;
    this.#sids = sids;
  }

  static async start(options: LinksOptions): Promise<Links> {
    const links = new Links(options);
    const { sids } = options;
    for (const dialer of sids) {
      for (const acceptor of sids) {
        if (dialer === acceptor) continue;
        await links.#listen({ port: "quorum", dialer, acceptor }, links.quorumPort);
        await links.#listen({ port: "election", dialer, acceptor }, links.electionPort);
      }
    }
    return links;
  }

  host(sid: number): string {
    return `member-${sid}`;
  }

  #address(dialer: number, acceptor: number): string {
    return `127.${this.#subnet}.${dialer === acceptor ? 0 : dialer}.${acceptor}`;
  }

  /** Writes the hosts file for one server's JVM and returns its path. */
  hostsFile(sid: number): string {
    const path = join(this.#dir, `hosts-${sid}`);
    const lines = [`127.0.0.1 localhost ${hostname()}`];
    for (const other of this.#sids) lines.push(`${this.#address(sid, other)} ${this.host(other)}`);
    writeFileSync(path, `${lines.join("\n")}\n`);
    return path;
  }

  /** Buffers the traffic from `from` to `to` instead of delivering it. */
  hold(from: number, to: number): void {
    this.#held.add(`${from} ${to}`);
  }

  /** Delivers the buffered traffic on the connections that are still open. */
  release(from: number, to: number): void {
    this.#held.delete(`${from} ${to}`);
    for (const wire of this.#wires) if (wire.from === from && wire.to === to) wire.flush();
  }

  /** Closes all connections between two servers and discards their buffered traffic. */
  cut(a: number, b: number): void {
    for (const wire of [...this.#wires]) {
      if ((wire.from === a && wire.to === b) || (wire.from === b && wire.to === a)) wire.destroy();
    }
  }

  stop(): void {
    for (const server of this.#servers) server.close();
    for (const wire of [...this.#wires]) wire.destroy();
  }

  #listen({ port, dialer, acceptor }: Link, portNumber: number): Promise<void> {
    const server = createServer({ allowHalfOpen: true, noDelay: true }, (near) => {
      const link = { port, dialer, acceptor };
      const far = connect({
        port: portNumber,
        host: this.#address(acceptor, acceptor),
        allowHalfOpen: true,
        noDelay: true,
      });
      this.#wire({ link, from: dialer, to: acceptor, source: near, target: far });
      this.#wire({ link, from: acceptor, to: dialer, source: far, target: near });
    });
    this.#servers.push(server);
    return new Promise((resolve, reject) => {
      server.once("error", reject);
      server.listen(portNumber, this.#address(dialer, acceptor), () => resolve());
    });
  }

  #wire({
    link,
    from,
    to,
    source,
    target,
  }: {
    link: Link;
    from: number;
    to: number;
    source: Socket;
    target: Socket;
  }): void {
    const waiting: (Buffer | null)[] = [];
    const deliver = (chunk: Buffer | null) => {
      this.#onChunk(link, from, chunk);
      if (chunk === null) target.end();
      else if (!target.destroyed) target.write(chunk);
    };
    const wire: Wire = {
      from,
      to,
      flush: () => {
        for (const chunk of waiting.splice(0)) deliver(chunk);
        if (source.destroyed) wire.destroy();
      },
      destroy: () => {
        this.#wires.delete(wire);
        waiting.length = 0;
        source.destroy();
        target.destroy();
      },
    };
    const accept = (chunk: Buffer | null) => (this.#held.has(`${from} ${to}`) ? waiting.push(chunk) : deliver(chunk));
    this.#wires.add(wire);
    source.on("data", accept);
    source.on("end", () => accept(null));
    source.on("error", () => {});
    source.on("close", () => {
      // Buffered traffic may still be delivered, so the other side stays open until `release` or `cut` is called.
      if (this.#held.has(`${from} ${to}`)) return;
      this.#wires.delete(wire);
      target.destroySoon();
    });
  }
}
