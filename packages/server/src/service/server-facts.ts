/** What a server knows of itself, for those who tell it: four-letter words, and the rooms beside the server. */

import type { MemoryBudget } from "@vivarium/core/base";
import type { ClusterId, Zxid } from "@vivarium/core/protocol";
import type { SessionPasswordStatus } from "../auth/index.ts";
import type { ServerConfig } from "../config/index.ts";
import type { EnsembleFacts } from "../metrics/ensemble-facts.ts";
import type { ServerStats } from "../metrics/server-stats.ts";
import type { DigestAlarm } from "./digest-alarm.ts";
import type { ServerInService } from "./server-in-service.ts";

export interface ServerFacts {
  /** Null while this process serves nobody. */
  readonly server: ServerInService | null;
  readonly stats: ServerStats;
  /** The memory budget of this server, which its admin port and its gateway share. */
  readonly budget: MemoryBudget;
  readonly serverState: "standalone" | "leader" | "follower" | "observer" | "read-only";
  /** Why this server deliberately serves no clients, as a sentence without its full stop; undefined otherwise. */
  readonly outOfService?: string | undefined;
  readonly digestAlarm: DigestAlarm["state"];
  /** What a member of an ensemble knows of it; undefined on a standalone server. */
  readonly ensemble?: EnsembleFacts;
  /** Null while it has none; see docs/cluster-identity.md. */
  readonly clusterId: ClusterId | null;
  /** Undefined until the data is loaded. */
  readonly sessionPasswords?: SessionPasswordStatus | undefined;
  /** As in server.N and myid; 0 when there is none. */
  readonly serverId: number;
  /** -1: there is none. */
  readonly clientPort: number;
  readonly secureClientPort: number;
  readonly config: ServerConfig;
  /** The last snapshot that is safe on disk; null before the first is known. */
  readonly lastSnapshot: { readonly zxid: Zxid; readonly wallMs: number } | null;
  /** The last transaction that is agreed upon and on this server's disk; what its log has beyond may be taken back. */
  readonly lastSafe: Zxid;
  directorySizes(): Promise<{ dataDirBytes: number; dataLogDirBytes: number }>;
  /** Writes a snapshot. Null: it was abandoned, because the server's role changed. @throws StorageError */
  takeSnapshot(): Promise<{ readonly path: string; readonly zxid: Zxid } | null>;
}
