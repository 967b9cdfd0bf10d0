import type { DetectorChoice } from "./choice.ts";
import { NEVER } from "./failure-detector.ts";
import { Vigil } from "./vigil.ts";

/**
 * A server's liveness monitors, one per session or connection. They live in a WeakMap so that sessions and connections
 * need no field for this rarely used feature.
 */
export class ClientVigils {
  readonly #choice: DetectorChoice;
  readonly #vigils = new WeakMap<object, Vigil>();

  constructor(choice: DetectorChoice) {
    this.#choice = choice;
  }

  /**
   * Records activity from a client. Returns how long the client may stay silent before it is suspected. During warm-up
   * this is its session timeout.
   */
  heard(client: object, timeoutMs: number, nowMs: number): number {
    // Every client library pings after at most a third of its session timeout.
    const intervalMs = timeoutMs / 3;
    let vigil = this.#vigils.get(client);
    if (vigil?.intervalMs !== intervalMs) {
      vigil = new Vigil(this.#choice, intervalMs);
      this.#vigils.set(client, vigil);
    }
    vigil.heard(nowMs);
    return vigil.deadlineMs === NEVER ? timeoutMs : vigil.deadlineMs - nowMs;
  }
}
