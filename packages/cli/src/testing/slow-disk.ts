import { type DiskFile, NodeDisk, type OpenMode } from "@vivarium/core/runtime";

/** A disk with slow fsyncs. */
export class SlowDisk extends NodeDisk {
  syncDelayMs = 0;
  /** Durable writes complete only after this has resolved. */
  gate: Promise<void> = Promise.resolve();

  override async open(path: string, mode: OpenMode): Promise<DiskFile> {
    const file = await super.open(path, mode);
    const write = file.writeDurably.bind(file);
    file.writeDurably = async (bytes, position) => {
      await this.gate;
      await write(bytes, position);
      await new Promise((resolve) => setTimeout(resolve, this.syncDelayMs));
    };
    return file;
  }
}
