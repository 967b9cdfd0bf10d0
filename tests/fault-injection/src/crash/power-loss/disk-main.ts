/**
 * The process behind a `Disk`: file system → loop device → FUSE file → write cache → image file.
 *
 * It unmounts when its parent disconnects, even if the parent was killed. The kernel then frees the loop device and the
 * FUSE mount. This process must never access the file system, because it would wait for itself.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { ftruncateSync, mkdirSync, openSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import process from "node:process";
import { SeededRandom } from "@vivarium/core/runtime";
import { serveFuseFile } from "./fuse-file.ts";
import { type SectorCounts, WriteCache } from "./write-cache.ts";

const SIZE_BYTES = 2 ** 31;
const FLUSH_WAIT_MS = 200;

const [directory = "", fileSystem = "", seed] = process.argv.slice(2);
const imagePath = `${directory}.img`;
const fusePath = `${directory}.fuse`;
const image = openSync(imagePath, "w+");
const random = new SeededRandom(Number(seed));
let cache = new WriteCache(image);
/** Resolves when the kernel has released the disk. Null while it is not mounted. */
let serving: Promise<void> | null = null;
let holdsFlushes = false;
let onFlushHeld = () => {};
let continueFlush = () => {};

async function run(program: string, args: string[], stdin: number | "ignore" = "ignore"): Promise<void> {
  const [code] = await once(spawn(program, args, { stdio: [stdin, "ignore", "inherit"] }), "exit");
  if (code !== 0) throw new Error(`${program} ${args.join(" ")} exited with code ${code}`);
}

async function fsync(): Promise<void> {
  if (holdsFlushes) {
    await new Promise<void>((resolve) => {
      continueFlush = resolve;
      onFlushHeld();
    });
  }
  cache.flush();
}

const commands = {
  async format(): Promise<void> {
    ftruncateSync(image, SIZE_BYTES);
    mkdirSync(directory);
    writeFileSync(fusePath, "");
    // Otherwise ext4 writes zeros in the background, which would be counted as the server's.
    const options = fileSystem === "ext4" ? ["-E", "lazy_itable_init=0"] : [];
    await run(`mkfs.${fileSystem}`, ["-q", ...options, imagePath]);
  },

  /** Turns the power on, with an empty cache. */
  async mount(): Promise<void> {
    cache = new WriteCache(image);
    const connection = await open("/dev/fuse", "r+");
    const options = "fd=0,rootmode=100000,user_id=0,group_id=0";
    await run("mount", ["--internal-only", "-t", "fuse", "-o", options, "vivarium", fusePath], connection.fd);
    const file = { sizeBytes: SIZE_BYTES, read: cache.read.bind(cache), write: cache.write.bind(cache), fsync };
    const served = serveFuseFile(connection, file);
    try {
      await run("mount", ["-t", fileSystem, "-o", "loop,noatime", fusePath, directory]);
      serving = served;
    } finally {
      await run("umount", ["--lazy", "--no-canonicalize", fusePath]);
    }
  },

  /** Lets a held flush complete, and holds the next one. Returns null if none arrives soon. */
  holdNextFlush(): Promise<{ zeroBytes: number } | null> {
    holdsFlushes = true;
    continueFlush();
    return new Promise((resolve) => {
      const timer = setTimeout(() => {
        holdsFlushes = false;
        resolve(null);
      }, FLUSH_WAIT_MS);
      onFlushHeld = () => {
        clearTimeout(timer);
        resolve({ zeroBytes: cache.zeroBytes });
      };
    });
  },

  /** Cuts the power. No flush completes until `unmount`. */
  cut(): SectorCounts {
    holdsFlushes = true;
    return cache.cut(random);
  },

  /** Send SIGKILL to the server first: after a cut, its flushes now succeed without storing anything. */
  async unmount(): Promise<void> {
    holdsFlushes = false;
    continueFlush();
    if (serving === null) return;
    await run("umount", ["--lazy", directory]);
    await serving;
    serving = null;
  },
};
export type DiskCommands = typeof commands;

let queue = Promise.resolve();
process.on("message", (name: keyof DiskCommands) => {
  // The callback ignores a parent that has disconnected.
  const reply = (message: object) => void process.send?.(message, () => {});
  queue = queue.then<unknown>(commands[name]).then(
    (result) => reply({ result }),
    (error: Error) => reply({ problem: error.message }),
  );
});
process.on("disconnect", () => void queue.then(commands.unmount));
// The parent handles this signal, and then disconnects.
process.on("SIGTERM", () => {});
