/** A client that sends valid requests during fuzzing. It must never see an error. */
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
import { CheckingClient, type CheckingClientOptions } from "@vivarium/test-support/processes";

export class WellBehavedClient {
  readonly #client: CheckingClient;
  readonly #path: string;
  #stopped = false;
  /** Number of successful requests. */
  answered = 0;
  longestMs = 0;

  private constructor(client: CheckingClient, path: string) {
    this.#client = client;
    this.#path = path;
  }

  /** @param path The znode that the client repeatedly creates and deletes. */
  static async connect(path: string, options: CheckingClientOptions): Promise<WellBehavedClient> {
    return new WellBehavedClient(await CheckingClient.connect(options), path);
  }

  /**
   * Creates, reads with a watch, sets and deletes the znode until stopped.
   *
   * @throws Error at the first incorrect response.
   */
  async run(): Promise<void> {
    const path = this.#path;
    for (let iteration = 0; !this.#stopped; iteration++) {
      const data = new Uint8Array(Buffer.from(`iteration ${iteration}`));
      const events = this.#client.events;
      await this.#request(
        this.#client.request(OpCode.create, CreateRequest, { path, data, acl: OPEN_ACL_UNSAFE, flags: 0 }),
      );
      const reply = await this.#request(
        this.#client.request(OpCode.getData, WatchedPathRequest, { path, watch: true }),
      );
      if (Buffer.compare(decode(GetDataResponse, reply.body).data ?? data.subarray(1), data) !== 0)
        throw new Error("getData returned different data than was written");
      await this.#request(this.#client.request(OpCode.setData, SetDataRequest, { path, data, version: 0 }));
      if (this.#client.events !== events + 1) throw new Error("the watch event did not arrive before the reply");
      await this.#request(this.#client.request(OpCode.delete, DeleteRequest, { path, version: 1 }));
    }
    await this.#request(this.#client.request(OpCode.closeSession, record({}), {}));
  }

  stop(): void {
    this.#stopped = true;
  }

  async #request(pending: Promise<Reply>): Promise<Reply> {
    const startMs = performance.now();
    const reply = await pending;
    if (reply.err !== ErrorCode.OK) throw new Error(`the well-behaved client got error ${reply.err}`);
    this.longestMs = Math.max(this.longestMs, performance.now() - startMs);
    this.answered++;
    return reply;
  }
}

/** A well-behaved client of the HTTP gateway. */
export class WellBehavedHttpClient {
  readonly #address: string;
  #stopped = false;
  answered = 0;
  longestMs = 0;

  constructor(path: string, port: number) {
    this.#address = `http://127.0.0.1:${port}/v1/nodes${path}`;
  }

  /**
   * Creates, reads and conditionally deletes the znode until stopped.
   *
   * @throws Error at the first incorrect response.
   */
  async run(): Promise<void> {
    for (let iteration = 0; !this.#stopped; iteration++) {
      const body = `iteration ${iteration}`;
      await this.#request({ method: "PUT", body }, "201 ");
      const etag = await this.#request({ method: "GET" }, `200 ${body}`);
      await this.#request({ method: "DELETE", headers: { "if-match": etag } }, "204 ");
    }
  }

  stop(): void {
    this.#stopped = true;
  }

  /** Sends a request, checks the response, and returns its ETag. */
  async #request(request: RequestInit, expected: string): Promise<string> {
    const startMs = performance.now();
    const response = await fetch(this.#address, request);
    const actual = `${response.status} ${await response.text()}`;
    if (actual !== expected) throw new Error(`the well-behaved HTTP client got ${actual}, expected ${expected}`);
    this.longestMs = Math.max(this.longestMs, performance.now() - startMs);
    this.answered++;
    return response.headers.get("etag") ?? "";
  }
}
