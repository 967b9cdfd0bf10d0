// Settings for continuous archiving (docs/operations/backup.md). Apache ZooKeeper has no equivalent.

import { integer, retention, word } from "./kinds.ts";
import { optional, withDefault } from "./setting.ts";

export const archiveSettings = {
  archiveFolder: optional("archive.folder", {
    form: "property",
    kind: word("path"),
    doc: "Enables continuous archiving: the server copies its snapshots and transaction log to this directory or s3://BUCKET/PREFIX, in the format of vivarium backup. Each server needs a separate directory.",
    whenToChange: "Set it to be able to restore the data to any point in time.",
  }),
  archiveIntervalMs: withDefault("archive.interval", {
    form: "property",
    kind: integer({ min: 10, unit: "ms" }),
    default: "10000",
    doc: "Interval at which new transactions are copied to the archive.",
    whenToChange: "Lower it to lose fewer writes if all servers are destroyed. Raise it to create fewer objects in S3.",
  }),
  archiveRenewalMs: withDefault("archive.renewal", {
    form: "property",
    kind: integer({ min: 10, unit: "ms" }),
    default: "86400000",
    doc: "Interval at which a new backup is started from the latest snapshot, if the server has written one since the last backup began. The default is one day. A restore reads one snapshot and the log that follows it.",
    whenToChange: "Lower it if a restore takes too long because it replays a day of writes.",
    isExperimental: true,
  }),
  archiveKept: optional("archive.keep", {
    form: "property",
    kind: retention,
    doc: "Retention of archived backups: a count (7 keeps the latest seven) or a number of days (14d keeps what a point-in-time restore of the last 14 days needs). If unset, all backups are kept.",
    whenToChange: "Set it to keep the archive from growing without limit.",
  }),
  archiveKeyFile: optional("archive.keyFile", {
    form: "property",
    kind: word("path"),
    doc: "File with a secret of at least 32 characters that is used to encrypt the archive.",
    whenToChange: "Set it if people who may not read the znodes can read the archive's storage.",
  }),
};
