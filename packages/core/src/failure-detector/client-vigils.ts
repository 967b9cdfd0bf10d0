import type { DetectorChoice } from "./choice.ts";
import { NEVER } from "./failure-detector.ts";
import { Vigil } from "./vigil.ts";

/** A server's vigils, one for each session or connection. They are kept here, so that those have no field for what few use. */
export class ClientVigils {
  readonly #choice: DetectorChoice;
  readonly #vigils = new WeakMap<object, Vigil>();

  constructor(choice: DetectorChoice) {
    this.#choice = choice;
  }

  /** A client has shown life. Returns how long a silence of it is not suspect: its session's timeout until more is known. */
  heard(client: object, timeoutMs: number, nowMs: number): number {
    // Clients of all languages ping after a third of their timeout at the latest.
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
