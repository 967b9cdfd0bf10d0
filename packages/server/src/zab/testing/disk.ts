import type { VersionedMembership, Zxid } from "@vivarium/core/protocol";
import type { LogEntry } from "../committed-log.ts";

/** The state of a test server that survives a crash. */
export class TestDisk {
  log: LogEntry[] = [];
  snapshot: LogEntry[] = [];
  snapshotZxid: Zxid = 0;
  acceptedEpoch = 0;
  currentEpoch = 0;
  active: VersionedMembership;
  next: VersionedMembership | undefined;

  constructor(active: VersionedMembership) {
    this.active = active;
  }

  get lastZxid(): Zxid {
    return this.log.at(-1)?.zxid ?? this.snapshotZxid;
  }

  truncate(last: Zxid): void {
    this.log = this.log.filter(({ zxid }) => zxid <= last);
    // A real disk would fall back to an older snapshot. This one keeps a single snapshot and truncates it instead.
    if (this.snapshotZxid > last) {
      this.snapshot = this.snapshot.filter(({ zxid }) => zxid <= last);
      this.snapshotZxid = this.snapshot.at(-1)?.zxid ?? 0;
    }
  }
}
