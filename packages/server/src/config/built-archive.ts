// Settings of continuous archiving (docs/backup.md), which Apache ZooKeeper does not have.

import { integer, kept, word } from "./kinds.ts";
import { built, optional } from "./setting.ts";

export const archiveSettings = {
  archiveFolder: optional("archive.folder", {
    form: "property",
    kind: word("path"),
    doc: "Copies snapshots and log into this folder as long as the server runs, as vivarium backup does. Each server needs one of its own.",
  }),
  archiveIntervalMs: built("archive.interval", {
    form: "property",
    kind: integer({ min: 10, unit: "ms" }),
    default: "10000",
    doc: "How often what is new is copied.",
  }),
  archiveRenewalMs: built("archive.renewal", {
    form: "property",
    kind: integer({ min: 10, unit: "ms" }),
    default: "86400000",
    doc: "How often another backup is begun, with the newest snapshot: once a day. Restoring reads one snapshot and the log after it.",
  }),
  archiveKept: optional("archive.keep", {
    form: "property",
    kind: kept,
    doc: "Which backups are kept: the newest 7, or those that the moments of the last 14d need. Left out, all are.",
  }),
  archiveKeyFile: optional("archive.keyFile", {
    form: "property",
    kind: word("path"),
    doc: "Encrypts them with the secret in this file, 32 characters or more.",
  }),
};
