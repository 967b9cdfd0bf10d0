/** A client that does everything right beside the malformed ones, and must never notice them. */
import { decode, record } from "@vivarium/core/jute";
import {
  CreateRequest,
  DeleteRequest,
  ErrorCode,
  GetDataResponse,
  OPEN_ACL_UNSAFE,
  OpCode,
  SetDataRequest,
  WatchedPathRequest,
} from "@vivarium/core/protocol";
import type { Reply } from "@vivarium/test-support";
import { Caller, type CallerOptions } from "../caller.ts";

export class WellBehavedClient {
  readonly #client: Caller;
  readonly #path: string;
  #stopped = false;
  /** Requests answered as they should be. */
  answered = 0;
  longestMs = 0;

  private constructor(client: Caller, path: string) {
    this.#client = client;
    this.#path = path;
  }

  /** @param path of the one znode that it has at a time */
  static async connect(path: string, options: CallerOptions): Promise<WellBehavedClient> {
    return new WellBehavedClient(await Caller.connect(options), path);
  }

  /** Creates, reads with a watch, sets, and deletes until stopped. @throws Error at the first wrong answer */
  async work(): Promise<void> {
    const path = this.#path;
    for (let turn = 0; !this.#stopped; turn++) {
      const data = new Uint8Array(Buffer.from(`turn ${turn}`));
      const events = this.#client.events;
      await this.#ask(
        this.#client.request(OpCode.create, CreateRequest, { path, data, acl: OPEN_ACL_UNSAFE, flags: 0 }),
      );
      const reply = await this.#ask(this.#client.request(OpCode.getData, WatchedPathRequest, { path, watch: true }));
      if (Buffer.compare(decode(GetDataResponse, reply.body).data ?? data.subarray(1), data) !== 0)
        throw new Error("other data came back");
      await this.#ask(this.#client.request(OpCode.setData, SetDataRequest, { path, data, version: 0 }));
      if (this.#client.events !== events + 1) throw new Error("the watch event did not come before the reply");
      await this.#ask(this.#client.request(OpCode.delete, DeleteRequest, { path, version: 1 }));
    }
    await this.#ask(this.#client.request(OpCode.closeSession, record({}), {}));
  }

  stop(): void {
    this.#stopped = true;
  }

  async #ask(asked: Promise<Reply>): Promise<Reply> {
    const startMs = performance.now();
    const reply = await asked;
    if (reply.err !== ErrorCode.OK) throw new Error(`the well-behaved client got error ${reply.err}`);
    this.longestMs = Math.max(this.longestMs, performance.now() - startMs);
    this.answered++;
    return reply;
  }
}

/** The same through the gateway. */
export class WellBehavedHttpClient {
  readonly #address: string;
  #stopped = false;
  answered = 0;
  longestMs = 0;

  constructor(path: string, port: number) {
    this.#address = `http://127.0.0.1:${port}/v1/nodes${path}`;
  }

  /** Creates, reads, and deletes what it has read until stopped. @throws Error at the first wrong answer */
  async work(): Promise<void> {
    for (let turn = 0; !this.#stopped; turn++) {
      const body = `turn ${turn}`;
      await this.#ask({ method: "PUT", body }, "201 ");
      const etag = await this.#ask({ method: "GET" }, `200 ${body}`);
      await this.#ask({ method: "DELETE", headers: { "if-match": etag } }, "204 ");
    }
  }

  stop(): void {
    this.#stopped = true;
  }

  /** @returns the ETag */
  async #ask(request: RequestInit, expected: string): Promise<string> {
    const startMs = performance.now();
    const response = await fetch(this.#address, request);
    const answer = `${response.status} ${await response.text()}`;
    if (answer !== expected) throw new Error(`the well-behaved client of HTTP got ${answer}`);
    this.longestMs = Math.max(this.longestMs, performance.now() - startMs);
    this.answered++;
    return response.headers.get("etag") ?? "";
  }
}
