// Where the commands of a page are typed: an empty folder in which Vivarium is installed, and free ports in place of the usual ones.
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import process from "node:process";
import { freePorts } from "../../../packages/cli/dist/testing/member-processes.js";
import { root } from "../../setup.mjs";
import { Terminal } from "./terminal.mjs";

/** Clients, admin server, gateway, quorum, elections, and the two copies of the tutorial's service. */
const USUAL_PORTS = [2181, 8080, 9998, 2888, 3888, 8001, 8002];

const zooCfg = `dataDir=data
clientPort=2181
clientPortAddress=127.0.0.1
preAllocSize=64
maxClientCnxns=0
autopurge.purgeInterval=1
4lw.commands.whitelist=*
DigestAuthenticationProvider.superDigest=super:lK75jTNcA+U9vtVEw5vB51mj/w4=
admin.enableServer=true
admin.serverAddress=127.0.0.1
admin.serverPort=8080
gateway.port=9998
`;

/** Ends with the test. Nothing runs on it yet, but it has a zoo.cfg. In its terminals $CHECKOUT is the repository. */
export async function newStage(t) {
  const folder = mkdtempSync(join(tmpdir(), "vivarium-page-"));
  const ports = await freePorts(USUAL_PORTS.length);
  const terminals = [];
  t.after(async () => {
    await Promise.all(terminals.map((terminal) => terminal.close()));
    rmSync(folder, { recursive: true, maxRetries: 3 });
  });

  /** A text of a page, with the places of this stage. */
  const here = (text) =>
    text
      .replace(/\b(zk\d|host-\d)\b/g, "127.0.0.1")
      .replace(/\b\d{4}\b/g, (port) => ports[USUAL_PORTS.indexOf(Number(port))] ?? port)
      .replaceAll("/etc/zookeeper/", "")
      .replaceAll("/var/lib/zookeeper", "data")
      .replaceAll("npx vivarium", "vivarium");

  function newTerminal() {
    const PATH = `${join(root, "node_modules", ".bin")}${delimiter}${process.env.PATH}`;
    const env = { ...process.env, PATH, CHECKOUT: root, CURL_HOME: folder, NO_COLOR: "1" };
    terminals.push(new Terminal({ cwd: folder, env }));
    return terminals.at(-1);
  }

  symlinkSync(join(root, "node_modules"), join(folder, "node_modules"));
  writeFileSync(join(folder, "zoo.cfg"), here(zooCfg));
  return { folder, here, newTerminal };
}
