// Runs SeaweedFS as a real S3 server on loopback.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePort, until } from "@vivarium/test-support/processes";
import { must, which } from "./command.ts";
import { cached } from "./paths.ts";

/** Finds or installs the `weed` program. */
async function weedProgram(): Promise<string> {
  const prefix = join(cached(), "seaweedfs");
  const weed = which("weed") ?? join(prefix, "bin", "weed");
  if (existsSync(weed)) return weed;
  if (which("micromamba") === undefined)
    throw new Error("the S3 tests need SeaweedFS (weed), or micromamba to fetch it");
  console.log("interop: fetching SeaweedFS from conda-forge");
  await must("micromamba", ["create", "-y", "-q", "-p", prefix, "-c", "conda-forge", "seaweedfs=4.18"]);
  return weed;
}

/**
 * Starts a server with the users `writer` and `reader`, whose secret key is `secret`.
 *
 * @param pemFile the key and certificate for the HTTPS port
 */
export async function startSeaweedFs(dir: string, pemFile: string) {
  mkdirSync(dir);
  const user = (name: string, actions: string[]) => ({
    name,
    credentials: [{ accessKey: name, secretKey: "secret" }],
    actions,
  });
  const identities = [user("writer", ["Admin", "Read", "List", "Write"]), user("reader", ["Read", "List"])];
  writeFileSync(join(dir, "s3.json"), JSON.stringify({ identities }));
  const [port, httpsPort] = [await freePort(), await freePort()];
  const flags: Record<string, string | number | boolean> = {
    dir,
    ip: "127.0.0.1",
    "ip.bind": "127.0.0.1",
    "master.telemetry": false,
    "master.volumeSizeLimitMB": 256,
    "volume.max": 100,
    "volume.minFreeSpace": 0,
    s3: true,
    "s3.config": "s3.json",
    "s3.port.iceberg": 0,
    "s3.cert.file": pemFile,
    "s3.key.file": pemFile,
    "s3.localSocket": "s3.sock",
    "filer.localSocket": "filer.sock",
    "s3.port.https": httpsPort,
  };
  for (const part of ["master", "volume", "filer", "s3"]) {
    flags[`${part}.port`] = part === "s3" ? port : await freePort();
    flags[`${part}.port.grpc`] = await freePort();
  }
  const args = ["server", ...Object.entries(flags).map(([name, value]) => `-${name}=${value}`)];
  const child = spawn(await weedProgram(), args, { cwd: dir, stdio: ["ignore", "ignore", "pipe"] });
  let log = "";
  child.stderr.on("data", (text: Buffer) => {
    log = (log + text).slice(-4000);
  });
  const exited = once(child, "exit");
  process.once("exit", () => child.kill("SIGKILL"));
  const isUp = () =>
    fetch(`http://127.0.0.1:${port}/status`).then(
      ({ ok }) => ok,
      () => false,
    );
  await until("SeaweedFS to start", async () => child.exitCode !== null || (await isUp()), {
    timeoutMs: 120_000,
    everyMs: 100,
  });
  if (child.exitCode !== null) throw new Error(`SeaweedFS exited with ${child.exitCode}:\n${log}`);
  return {
    port,
    httpsPort,
    async stop() {
      child.kill("SIGKILL");
      await exited;
    },
  };
}
