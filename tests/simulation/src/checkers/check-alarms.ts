import { basename, dirname } from "node:path";
import type { ServerStatus } from "@vivarium/server/internal/service";
import type { QuorumPeer } from "@vivarium/server/internal/startup";
import { DamagedDataError } from "@vivarium/server/internal/storage";
import { type AlarmCause, RESTRICTION_PATH, type ServerNode } from "../ensemble/server-node.ts";
import type { Files } from "../environment/offline-disk.ts";
import type { Simulation } from "../environment/simulation.ts";
import { DATA_FILE, LOG, logsOf, SNAPSHOT, snapshotsOf, zxidInName } from "../faults/damage.ts";
import { describeDamage } from "./server-errors.ts";
import { type Report, violation } from "./violation.ts";

interface Alarm {
  readonly isRaised: (status: ServerStatus, server: ServerNode) => boolean;
  /** The alarm is false unless the simulator has injected one of these. */
  readonly causes: readonly AlarmCause[];
}

const ALARMS: Readonly<Record<string, Alarm>> = {
  "a repair": {
    isRaised: ({ ensemble }) => !["none", "joining"].includes(ensemble?.repair.state ?? "none"),
    causes: ["damage"],
  },
  "a digest alarm": { isRaised: ({ digestAlarm }) => digestAlarm !== "closed", causes: ["damage", "wrong digest"] },
  "a refusal": {
    isRaised: (_, { isRefused }) => isRefused,
    causes: ["damage", "other history"],
  },
};

/**
 * Checks for the rest of a run that the servers raise no false alarm. Crashes, partitions, I/O errors and full disks
 * explain errors in a server's log, but never a refusal, a repair, a digest alarm or a restricted vote.
 *
 * It also checks that a member moves no log or snapshot away unless there has been a leader to copy from since that
 * member started, or since the start that began its repair.
 */
export function checkAlarms(sim: Simulation, servers: readonly ServerNode[], report: Report): void {
  for (const server of servers) {
    const { name, machine, alarmCauses } = server;
    const fail = (rule: string, description: string): void => report(violation(rule, `${name} ${description}`, name));
    const checkStatus = (): void => {
      if (!server.isUp || machine.clock.hasPendingError) return;
      const status = server.running.status();
      for (const [alarm, { isRaised, causes }] of Object.entries(ALARMS)) {
        if (!isRaised(status, server) || causes.some((cause) => alarmCauses.has(cause))) continue;
        fail("no false alarms", `reports ${alarm}: ${status.outOfService ?? status.digestAlarm}`);
      }
    };
    server.onProblem = (error) => {
      if (error instanceof DamagedDataError && !server.isDamaged)
        fail("no false alarms", `refuses to start with ${describeDamage(error)}: ${error.problem}`);
      sim.loop.after(0, null, checkStatus);
    };
    // A server begins a restriction by reading the file. An observer goes on syncing, and can have a log before it is stored.
    let hadCauseToRestrict = false;
    machine.disk.onRequested = (operation, path) => {
      if (operation === "open" && path === RESTRICTION_PATH) hadCauseToRestrict = mayHaveLostWrites(server);
    };
    let isRepairing = false;
    machine.disk.onPerformed = (operation, path) => {
      if (operation === "unlink" && basename(path) === REPAIR_STATE_FILE) isRepairing = false;
      const storesRestriction = operation === "rename" && path === `${RESTRICTION_PATH}.tmp`;
      if (storesRestriction && !hadCauseToRestrict && !mayHaveLostWrites(server))
        fail("no false alarms", "restricts its vote");
      if (operation !== "rename" || alarmCauses.has("standalone files")) return;
      const hasHadLeader = servers.some(({ ledUntilMs }) => ledUntilMs >= server.startedMs);
      if (basename(path) === `${REPAIR_STATE_FILE}.tmp`) isRepairing ||= hasHadLeader;
      if (!DATA_FILE.test(path) || !(LOG.test(path) || SNAPSHOT.test(path))) return;
      if (server.isAcceptingData && isSetAside(path, machine.disk.contents())) return;
      if (!server.isDamaged) fail("no false alarms", `moves ${path} away`);
      else if (!isRepairing) fail("no file moves without a leader", `moves ${path} away`);
    };
  }
}

/**
 * Whether a file that was just renamed is a snapshot that `repair --accept-data` may set aside: it stays in its folder under
 * the documented name, and an older snapshot and a log take its place.
 */
function isSetAside(path: string, files: Files): boolean {
  return (
    SNAPSHOT.test(path) &&
    files.has(`${dirname(path)}/set-aside.${basename(path)}`) &&
    snapshotsOf(files).some((other) => zxidInName(other) < zxidInName(path)) &&
    logsOf(files).length > 0
  );
}

function mayHaveLostWrites({ isDamaged, alarmCauses, machine }: ServerNode): boolean {
  return isDamaged || alarmCauses.has("corrupt tail") || logsOf(machine.disk.contents()).length === 0;
}

/**
 * Whether a server has a digest alarm that must not stay open. After a wrong digest, two kinds wait for the operator:
 * the leader's, and one that was open while a tree was copied.
 */
export function hasAlarmToClose({ running, alarmCauses }: ServerNode): boolean {
  const { digestAlarm, serverState } = running.status();
  if (serverState === "standalone" || !alarmCauses.has("wrong digest")) return digestAlarm !== "closed";
  return serverState !== "leader" && (running as QuorumPeer).database.digestAlarm.awaitsMatch;
}

const REPAIR_STATE_FILE = "repair";
