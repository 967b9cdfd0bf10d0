import { statfs } from "node:fs/promises";
import { labeledGauge, type MetricFamily } from "./metric-family.ts";

/** How long a scrape waits for the file systems. It is far below Prometheus's default scrape timeout of 10 s. */
const TIMEOUT_MS = 2000;

type Space = Pick<Awaited<ReturnType<typeof statfs>>, "bavail" | "blocks" | "bsize">;

/**
 * Reports the size and free space of the file systems that hold the server's directories. A directory that fails or
 * hangs is left out. Only one call is in flight at a time, because a blocked call occupies a thread of libuv's small
 * pool, which the transaction log needs.
 */
export class DiskMetrics {
  readonly #directories: Readonly<Record<string, string>>;
  readonly #spaces = new Map<string, Space>();
  #measuring: Promise<void> | null = null;

  /** @param directories paths, by the value of the label `directory` */
  constructor(directories: Readonly<Record<string, string>>) {
    this.#directories = directories;
  }

  async read(): Promise<MetricFamily[]> {
    this.#measuring ??= this.#measure().finally(() => {
      this.#measuring = null;
    });
    let timer: NodeJS.Timeout | undefined;
    const timeout = new Promise((resolve) => {
      timer = setTimeout(resolve, TIMEOUT_MS);
    });
    await Promise.race([this.#measuring, timeout]);
    clearTimeout(timer);
    const bytesOf = (blocks: "bavail" | "blocks") =>
      Object.fromEntries([...this.#spaces].map(([name, space]) => [name, Number(space[blocks]) * Number(space.bsize)]));
    return [
      labeledGauge(
        "disk_free_bytes",
        "Space that the server can still use for a directory.",
        "directory",
        bytesOf("bavail"),
      ),
      labeledGauge(
        "disk_size_bytes",
        "Size of the file system that holds a directory.",
        "directory",
        bytesOf("blocks"),
      ),
    ];
  }

  async #measure(): Promise<void> {
    this.#spaces.clear();
    for (const [name, path] of Object.entries(this.#directories)) {
      // The other metrics are still useful if a directory is missing, as it is before the first start.
      const space = await statfs(path).catch(() => null);
      if (space !== null) this.#spaces.set(name, space);
    }
  }
}
