/** What one step of a server with learners gives out, in order, and when that step is: shared by all who add to it. */
import type { QuorumPacket } from "@vivarium/core/protocol";
import type { Link, LinkOutput } from "./link-io.ts";

/** Others may go into the same list. */
interface Outputs {
  push(output: LinkOutput): unknown;
}

export class Outbox {
  #outputs: Outputs = [];
  #nowMs = 0;

  get nowMs(): number {
    return this.#nowMs;
  }

  /** Where outputs go, and the time, from now on. */
  begin(outputs: Outputs, nowMs: number): void {
    this.#outputs = outputs;
    this.#nowMs = nowMs;
  }

  push(output: LinkOutput): void {
    this.#outputs.push(output);
  }

  /** @param to held by the output: never changed afterwards */
  send(to: readonly Link[], packet: QuorumPacket): void {
    this.#outputs.push({ type: "send", to, packet });
  }
}
