/** The disks of a play: where the power fails, what fails and what is slow, and what is on them. */
import type { DiskOperation } from "@vivarium/core/runtime";
import type { DataFiles, ServerNode } from "../ensemble/server-node.ts";

/** What disks need of their stage. */
interface Stagehand {
  readonly servers: readonly ServerNode[];
  answer<T>(promise: Promise<T>): Promise<T>;
  powerOff(server: ServerNode): void;
}

export class StageDisks {
  readonly #stage: Stagehand;

  constructor(stage: Stagehand) {
    this.#stage = stage;
  }

  /** The power fails just before the next such operation of the disk, or just after it. */
  crashAt(
    server: ServerNode,
    when: "before" | "after",
    isIt: (operation: DiskOperation, path: string) => boolean,
  ): void {
    const { disk } = server.machine;
    const crash = (): void => this.#stage.powerOff(server);
    disk.crashPoint = { operationsLeft: 0, after: when === "after", crash, counts: isIt };
  }

  /** The power fails just after this file has its new name for good. */
  crashWhenStored(server: ServerNode, file: RegExp): void {
    let isRenamed = false;
    this.crashAt(server, "after", (operation, path) => {
      isRenamed ||= operation === "rename" && file.test(path);
      return isRenamed && operation === "syncDirectory";
    });
  }

  /** Operations for which `fails` gives a code fail with it; null: none does any more. */
  fail(server: ServerNode, fails: ((operation: DiskOperation, path: string) => string | null) | null): void {
    const { disk } = server.machine;
    disk.fault = (operation, path) => {
      const code = fails?.(operation, path) ?? null;
      if (code !== null) server.excuse();
      return code;
    };
  }

  /** Syncs of such files take so long from now on. */
  slow(server: ServerNode, ms: number, file = /./): void {
    server.machine.disk.latencyMs = (operation, path) => (operation === "datasync" && file.test(path) ? ms : 0);
  }

  /** The files of a server in which these bytes are to be found. */
  async filesWith(server: ServerNode, text: string): Promise<string[]> {
    const files = await this.filesOf(server);
    return [...files].filter(([, content]) => Buffer.from(content).includes(text)).map(([name]) => name);
  }

  /** A disk answers only who runs on its machine. */
  async at<T>({ machine }: ServerNode, act: () => Promise<T>): Promise<T> {
    if (machine.runs) return act();
    machine.boot();
    const result = await act();
    machine.kill();
    return result;
  }

  /** A copy of a server's data directory. */
  filesOf(server: ServerNode): Promise<DataFiles> {
    return this.#stage.answer(server.files());
  }

  /** Somebody puts these files where a server that is down will look for its own. */
  putFiles(server: ServerNode, files: DataFiles): Promise<void> {
    return this.#stage.answer(server.putFiles(files));
  }

  /** A machine's disk is new and empty. */
  wipe(server: ServerNode): Promise<void> {
    return this.#stage.answer(server.wipe());
  }

  /** All disks work again as they should. */
  mend(): void {
    for (const { machine } of this.#stage.servers) {
      machine.disk.fault = () => null;
      machine.disk.latencyMs = () => 0;
      machine.disk.capacityBytes = Number.POSITIVE_INFINITY;
      machine.disk.crashPoint = null;
    }
  }
}
