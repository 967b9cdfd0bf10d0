import type { ClusterId, Zxid } from "@vivarium/core/protocol";
import type { SessionPasswordStatus } from "../auth/index.ts";
import type { ServerConfig } from "../config/index.ts";
import type { MemoryBudget } from "../memory/index.ts";
import type { ServerStats } from "../metrics/index.ts";
import type { DigestAlarm } from "./digest-alarm.ts";
import type { DiskMonitor } from "./disk-monitor.ts";
import type { EnsembleStatus } from "./ensemble-status.ts";
import type { ServerInService } from "./server-in-service.ts";

/** The current status of a server, as used by four-letter words, admin commands and metrics. */
export interface ServerStatus {
  /** The serving server; null while it is not serving clients. */
  readonly server: ServerInService | null;
  /** The counters and distributions behind the metrics. */
  readonly stats: ServerStats;
  /** The memory budget of this server, which its admin port and its gateway share. */
  readonly budget: MemoryBudget;
  /** The role in which the server serves clients. */
  readonly serverState: "standalone" | "leader" | "follower" | "observer" | "read-only";
  /** Why this server deliberately serves no clients, as a sentence without a final period; undefined otherwise. */
  readonly outOfService?: string | undefined;
  /** Whether `ruok` fails, because this member started without data and a rolling update must wait for its sync. */
  readonly awaitsFirstSync?: boolean;
  /** The state of the digest alarm; see docs/operations/repair.md#digest-mismatches. */
  readonly digestAlarm: DigestAlarm["state"];
  /** The state of this ensemble member; undefined on a standalone server. */
  readonly ensemble?: EnsembleStatus;
  /** The cluster ID (see docs/operations/repair.md#diverged-histories); null until the server has one. */
  readonly clusterId: ClusterId | null;
  /** Which session passwords the server issues and accepts; undefined until the data is loaded. */
  readonly sessionPasswords?: SessionPasswordStatus | undefined;
  /** For each use of a TLS certificate, whether the certificate lacks the usage that it needs. */
  readonly missingUsages?: ReadonlyMap<string, boolean> | undefined;
  /** The ID from the myid file; 0 on a standalone server. */
  readonly serverId: number;
  /** The bound plaintext client port; -1 if it is not open. */
  readonly clientPort: number;
  /** The bound TLS client port; -1 if it is not open. */
  readonly secureClientPort: number;
  /** The resolved configuration. */
  readonly config: ServerConfig;
  /** The last durable snapshot; null if none is known yet. */
  readonly lastSnapshot: { readonly zxid: Zxid; readonly wallMs: number } | null;
  /** The last transaction that is both committed and durable on this server. Later log entries may be truncated. */
  readonly lastSafe: Zxid;
  /** Reports whether the disk is stalled. */
  readonly diskMonitor: Pick<DiskMonitor, "stall" | "delay" | "limitMs" | "track">;
  /** Measures the size of the snapshot and log directories. If the disk stalls or fails, returns the previous result. */
  directorySizes(): Promise<{ dataDirBytes: number; dataLogDirBytes: number }>;
  /** Writes a snapshot. Resolves to null if it was abandoned because the server's role changed. @throws StorageError */
  takeSnapshot(): Promise<{ readonly path: string; readonly zxid: Zxid } | null>;
  /**
   * Handles an exception in a four-letter word, an admin command or a monitoring endpoint. It is logged with its stack.
   * The server stops if an invariant is violated, or the command changes more than counters. Otherwise only that request must fail.
   */
  onCommandException(command: { readonly name: string; readonly changesState: boolean }, thrown: unknown): void;
}
