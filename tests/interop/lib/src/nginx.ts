// Runs Debian's nginx with a `server` block, and a self-signed certificate for it.

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePort, ServerProcess } from "@vivarium/test-support/processes";
import { must, needPrograms } from "./command.ts";

/** @param serverBlock its port 443 and its certificate files are replaced */
export async function startNginx(serverBlock: string) {
  await needPrograms(["nginx", "openssl"], ["nginx", "openssl"]);
  const port = await freePort();
  const dir = mkdtempSync(join(tmpdir(), "interop-nginx-"));
  const [certificate, key, configFile] = [join(dir, "cert.pem"), join(dir, "key.pem"), join(dir, "nginx.conf")];
  const newKey = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-keyout", key];
  await must("openssl", ["req", "-x509", ...newKey, "-subj", "/CN=nginx", "-out", certificate]);
  const server = serverBlock
    .replace("listen 443", `listen 127.0.0.1:${port}`)
    .replace(/ssl_certificate .*;/, `ssl_certificate ${certificate};`)
    .replace(/ssl_certificate_key .*;/, `ssl_certificate_key ${key};`);
  // cspell:ignore scgi
  const tempPaths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
    (name) => `${name}_temp_path ${join(dir, name)};`,
  );
  writeFileSync(
    configFile,
    `daemon off; master_process off; pid ${join(dir, "nginx.pid")}; events {}
    http { access_log off; ${tempPaths.join(" ")} ${server} }`,
  );
  const args = ["-e", "stderr", "-c", configFile];
  await must("nginx", ["-t", ...args]);
  const nginx = new ServerProcess({ name: "nginx", port, command: "nginx", args });
  await must("curl", [
    "-sk",
    "--retry",
    "20",
    "--retry-connrefused",
    "--retry-delay",
    "1",
    `https://127.0.0.1:${port}`,
  ]);
  return {
    port,
    async stop() {
      await nginx.kill();
      rmSync(dir, { recursive: true, force: true });
    },
  };
}
