/** Full and incremental backups, continuous archiving, verification and point-in-time restore. */

export { AdminClient, type AdminClientOptions } from "./admin-client.ts";
export { Archive, type ArchiveOptions } from "./archive.ts";
export { Backup } from "./backup.ts";
export { BackupError, BackupStoreError, ConflictError, DamageError } from "./backup-error.ts";
export { BackupFolder } from "./backup-folder.ts";
export { BackupKey } from "./backup-key.ts";
export { type BackupDirectory, type BackupStore, MANIFEST_FILE } from "./backup-store.ts";
export { latestBackup } from "./histories.ts";
export { type LiveOrigin, liveOrigin } from "./live-origin.ts";
export { type LoadedBackup, loadBackup } from "./load-backup.ts";
export { endOf, type Manifest } from "./manifest.ts";
export { type Origin, type OriginStatus, originOf, originOfServer } from "./origin.ts";
export { ReadOnlyFile } from "./read-only-disk.ts";
export { restoreDirectory, writePlainSnapshot } from "./restore-directory.ts";
export { findRestorePoint, type ResolvedRestorePoint, type RestorePoint, rangeOf } from "./restore-point.ts";
export { applyRetention, type Retention } from "./retention.ts";
export { surveySnapshot } from "./survey-snapshot.ts";
export { type TakenBackup, takeBackup } from "./take-backup.ts";
