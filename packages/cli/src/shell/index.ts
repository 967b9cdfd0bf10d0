/** The shell behind `vivarium shell`. */
export { restoreCommands } from "./commands/import-export.ts";
export { commands } from "./commands/index.ts";
export { commandsPage } from "./commands/reference-page.ts";
export { mapPipelined, walk } from "./commands/walk.ts";
export { clientIdentity, firstLine, type IdentityOptions, identityFlags } from "./identity.ts";
export type { JavaClient } from "./java-client.ts";
export { readLines } from "./language/read-lines.ts";
export { quoted } from "./language/tokens.ts";
export { flagName } from "./language/usage.ts";
export { enforcesQuotas } from "./quota-enforcement.ts";
export { runShell } from "./run-shell.ts";
export { type RestoreSource, requireSameEnsemble } from "./tree-sync/same-ensemble.ts";
export { type StoredTreeOptions, storedSource, storedTreeText } from "./tree-sync/stored-tree.ts";
