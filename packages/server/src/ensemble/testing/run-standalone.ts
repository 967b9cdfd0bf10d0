import { collectLogs, SeededRandom } from "@vivarium/core/runtime";
import { parseConfig } from "../../config/index.ts";
import type { RunningServer } from "../../service/index.ts";
import { startServer } from "../../startup/start-server.ts";
import type { Ensemble } from "./ensemble.ts";
import { CLIENT_PORT, type Member } from "./member.ts";

/** The configuration of a member without the settings that it shares with the others, such as the server lines. */
export function standaloneConfig(member: Member) {
  const settings = {
    dataDir: "/data",
    clientPort: CLIENT_PORT,
    clientPortAddress: member.host,
    preAllocSize: 0,
    ...member.settings,
  };
  const overrides = Object.entries(settings).map(([name, value]) => ({ name, value: String(value) }));
  return parseConfig({ overrides, myid: { file: "/data/myid", text: `${member.id}` } }).config;
}

/** Runs a standalone server with the disk, the address and the own settings of a stopped member while `use` runs. */
export async function runStandalone(
  ensemble: Ensemble,
  member: Member,
  use: (server: RunningServer) => Promise<unknown>,
) {
  const { clock } = ensemble;
  const config = standaloneConfig(member);
  const network = ensemble.network.host(member.host);
  const environment = { clock, disk: member.disk, network, random: new SeededRandom(8 + member.id) };
  const server = await clock.runUntil(startServer({ config, logger: collectLogs().logger, environment }));
  await use(server);
  const { clusterId, lastSafe } = server.status();
  await clock.runUntil(server.stop());
  return { clusterId, lastZxid: lastSafe };
}
