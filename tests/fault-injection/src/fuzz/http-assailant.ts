/** Damaged requests to the gateway, each when the one before is answered. What is HTTP must get a status, and never 500. */
import { connect } from "node:net";
import type { Assailant, Target } from "./assailant.ts";
import { damagedRequest } from "./damaged-http.ts";

const ANSWER_DEADLINE_MS = 30_000;

export class HttpAssailant implements Assailant {
  readonly #target: Target;

  constructor(target: Target) {
    this.#target = target;
  }

  assail(limit: number): Promise<string[]> {
    const { port, random } = this.#target;
    return new Promise((resolve, reject) => {
      const names: string[] = [];
      const socket = connect({ port, host: "127.0.0.1", noDelay: true }).setEncoding("latin1");
      let request: ReturnType<typeof damagedRequest>;
      let answer = "";
      const fail = (what: string) => {
        reject(new Error(`${what}: ${JSON.stringify(Buffer.from(request.bytes).toString("latin1").slice(0, 600))}`));
        socket.destroy();
      };
      const send = () => {
        request = damagedRequest(random);
        answer = "";
        if (request.isHttp) socket.write(request.bytes);
        else socket.end(request.bytes);
      };
      const judge = () => {
        const status = /^HTTP\/1.1 (\d{3}) /.exec(answer)?.[1] ?? "closed";
        if (status === "500" || (status === "closed" && request.isHttp)) fail(`the gateway's answer is ${status}`);
        names.push(`http: ${request.name}: ${status}`);
      };
      socket.setTimeout(ANSWER_DEADLINE_MS, () => fail("no answer"));
      socket.on("error", () => {});
      socket.on("data", (text: string) => {
        answer += text;
        const state = request.isHttp ? stateOf(answer, request.bytes) : "coming";
        if (state === "coming") return;
        if (state === "last" || names.length + 1 === limit) return void socket.destroy();
        judge();
        send();
      });
      socket.on("close", () => {
        judge();
        resolve(names);
      });
      send();
    });
  }
}

/** "last": nothing can follow it on this connection, or its end is not worth finding. */
function stateOf(answer: string, request: Uint8Array): "coming" | "whole" | "last" {
  const end = answer.indexOf("\r\n\r\n");
  if (end === -1) return "coming";
  const head = answer.slice(0, end);
  if (/^(connection: close|transfer-encoding)/im.test(head)) return "last";
  const isHead = String.fromCharCode(...request.subarray(0, 4)) === "HEAD";
  const length = isHead ? 0 : Number(/^content-length: (\d+)/im.exec(head)?.[1] ?? 0);
  return answer.length < end + 4 + length ? "coming" : "whole";
}
