/** The shell behind `vivarium shell`. */
export { commands } from "./commands/index.ts";
export { commandsPage } from "./commands/reference-page.ts";
export { type StoredTreeOptions, storedTreeText } from "./declared/stored-tree.ts";
export { clientIdentity, type IdentityOptions, identityFlags } from "./identity.ts";
export { flagName } from "./language/usage.ts";
export { quoted } from "./language/words.ts";
export { runShell } from "./run-shell.ts";
