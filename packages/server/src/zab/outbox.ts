import type { QuorumPacket } from "@vivarium/core/protocol";
import type { Link, LinkOutput } from "./link-io.ts";

/** The output list, which may also hold other kinds of output. */
interface Outputs {
  push(output: LinkOutput): unknown;
}

/** Collects the outputs of one step of a leader or an observer master, in order, and holds the time of that step. */
export class Outbox {
  #outputs: Outputs = [];
  #nowMs = 0;

  get nowMs(): number {
    return this.#nowMs;
  }

  /** Sets the output list and the current time for this step. */
  begin(outputs: Outputs, nowMs: number): void {
    this.#outputs = outputs;
    this.#nowMs = nowMs;
  }

  push(output: LinkOutput): void {
    this.#outputs.push(output);
  }

  /**
   * Adds an output that sends a packet on these links.
   *
   * @param to the output keeps a reference to this array, so the caller must not modify it afterwards
   */
  send(to: readonly Link[], packet: QuorumPacket): void {
    this.#outputs.push({ type: "send", to, packet });
  }
}
