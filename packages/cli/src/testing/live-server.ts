import { MemoryDisk, NodeClock, NodeRandom, silentLogger } from "@vivarium/core/runtime";
import { parseConfig } from "@vivarium/server/internal/config";
import type { RunningServer } from "@vivarium/server/internal/service";
import { startServer } from "@vivarium/server/internal/startup";

/** Starts a real server on a free local port, with an in-memory disk. */
export function startLiveServer(settings: Record<string, string | number> = {}): Promise<RunningServer> {
  const all = { dataDir: "/data", clientPort: 0, clientPortAddress: "127.0.0.1", preAllocSize: 0, ...settings };
  const overrides = Object.entries(all).map(([name, value]) => ({ name, value: String(value) }));
  const disk = new MemoryDisk({ clock: new NodeClock(), random: new NodeRandom() });
  return startServer({ config: parseConfig({ overrides }).config, logger: silentLogger, environment: { disk } });
}
