import { decode } from "@vivarium/core/jute";
import {
  CreateRequest,
  ErrorCode,
  OPEN_ACL_UNSAFE,
  OpCode,
  SetDataRequest,
  StatResponse,
} from "@vivarium/core/protocol";
import { type CheckingClient, ConnectionLost } from "@vivarium/test-support/processes";
import type { Observation } from "../crash/observation.ts";
import { InvariantViolation, LostWrite } from "../crash/reconcile.ts";

/** The znode that the full-speed writer updates. */
export const FLOOD_PATH = "/flood";

export interface FloodShape {
  /** The number of writes kept in flight. */
  readonly window: number;
  readonly sizeBytes: number;
}
const PIPELINED: FloodShape = { window: 1000, sizeBytes: 200 };

/**
 * Sends pipelined writes to one znode at full speed. Its version counts the writes, so a lost acknowledged write
 * appears as a repeated version or as a final version that is too low.
 */
export class Flood {
  acknowledged = 0;
  /** The highest version that was acknowledged. */
  #version = 0;

  async prepare(client: CheckingClient): Promise<void> {
    const body = { path: FLOOD_PATH, data: new Uint8Array(0), acl: OPEN_ACL_UNSAFE, flags: 0 };
    const { err } = await client.request(OpCode.create, CreateRequest, body);
    if (err !== ErrorCode.OK) throw new InvariantViolation(`creating ${FLOOD_PATH} failed with error ${err}`);
  }

  /**
   * Keeps the window full until `isDone` returns true or the connection is lost. Only one call may run at a time.
   *
   * @throws InvariantViolation
   */
  async write(client: CheckingClient, isDone: () => boolean, { window, sizeBytes } = PIPELINED): Promise<void> {
    const request = { path: FLOOD_PATH, data: new Uint8Array(sizeBytes).fill(0x66), version: -1 };
    const slot = async (): Promise<void> => {
      do {
        const { err, body } = await client.request(OpCode.setData, SetDataRequest, request);
        if (err !== ErrorCode.OK) throw new InvariantViolation(`setting ${FLOOD_PATH} failed with error ${err}`);
        const { version } = decode(StatResponse, body).stat;
        if (version <= this.#version) throw this.#lost(version);
        this.#version = version;
        this.acknowledged++;
      } while (!isDone());
    };
    for (const result of await Promise.allSettled(Array.from({ length: window }, slot))) {
      if (result.status === "rejected" && !(result.reason instanceof ConnectionLost)) throw result.reason;
    }
  }

  /** @throws InvariantViolation if the tree lacks an acknowledged write. */
  check(tree: Observation): void {
    const version = tree.get(FLOOD_PATH)?.stat.version ?? -1;
    if (version < this.#version) throw this.#lost(version);
  }

  #lost(version: number): LostWrite {
    return new LostWrite(`${FLOOD_PATH} has version ${version}, but version ${this.#version} was acknowledged`);
  }
}
