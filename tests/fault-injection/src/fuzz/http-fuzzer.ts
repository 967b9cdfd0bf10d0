import { connect } from "node:net";
import type { Fuzzer, Target } from "./fuzzer.ts";
import { mutatedRequest } from "./malformed-http.ts";

const RESPONSE_DEADLINE_MS = 30_000;

/**
 * Sends mutated requests to the gateway, one at a time. Valid HTTP must get a response, and the status is never 500.
 */
export class HttpFuzzer implements Fuzzer {
  readonly #target: Target;

  constructor(target: Target) {
    this.#target = target;
  }

  fuzz(limit: number): Promise<string[]> {
    const { port, random } = this.#target;
    return new Promise((resolve, reject) => {
      const names: string[] = [];
      const socket = connect({ port, host: "127.0.0.1", noDelay: true }).setEncoding("latin1");
      let request: ReturnType<typeof mutatedRequest>;
      let response = "";
      const fail = (message: string) => {
        reject(new Error(`${message}: ${JSON.stringify(Buffer.from(request.bytes).toString("latin1").slice(0, 600))}`));
        socket.destroy();
      };
      const send = () => {
        request = mutatedRequest(random);
        response = "";
        if (request.isHttp) socket.write(request.bytes);
        else socket.end(request.bytes);
      };
      const checkResponse = () => {
        const status = /^HTTP\/1.1 (\d{3}) /.exec(response)?.[1] ?? "closed";
        if (status === "500" || (status === "closed" && request.isHttp))
          fail(`unexpected response from the gateway: ${status}`);
        names.push(`http: ${request.name}: ${status}`);
      };
      socket.setTimeout(RESPONSE_DEADLINE_MS, () => fail("no response"));
      socket.on("error", () => {});
      socket.on("data", (text: string) => {
        response += text;
        const state = request.isHttp ? stateOf(response, request.bytes) : "partial";
        if (state === "partial") return;
        if (state === "last" || names.length + 1 === limit) return void socket.destroy();
        checkResponse();
        send();
      });
      socket.on("close", () => {
        checkResponse();
        resolve(names);
      });
      send();
    });
  }
}

/**
 * Returns how much of a response has arrived. "last" means that the connection is closing or the response is chunked.
 */
function stateOf(response: string, request: Uint8Array): "partial" | "complete" | "last" {
  const end = response.indexOf("\r\n\r\n");
  if (end === -1) return "partial";
  const head = response.slice(0, end);
  if (/^(connection: close|transfer-encoding)/im.test(head)) return "last";
  const isHead = String.fromCharCode(...request.subarray(0, 4)) === "HEAD";
  const length = isHead ? 0 : Number(/^content-length: (\d+)/im.exec(head)?.[1] ?? 0);
  return response.length < end + 4 + length ? "partial" : "complete";
}
