// Fault-injection tests against real server processes: crashes, malformed input and resource exhaustion.
export { type AbuseOptions, type AbuseReport, abuseTrial } from "./abuse/abuse-trial.ts";
export { type BackupCrashOptions, type BackupCrashReport, backupCrashTrial } from "./backup/backup-trial.ts";
export { type CrashOptions, type CrashReport, crashTrial } from "./crash/crash-trial.ts";
export { type EnsembleCrashOptions, type EnsembleCrashReport, ensembleCrashTrial } from "./ensemble/ensemble-trial.ts";
export { type ReconfigCrashReport, reconfigCrashTrial } from "./ensemble/reconfig-trial.ts";
export { type FuzzOptions, type FuzzReport, fuzzTrial, SUBJECTS } from "./fuzz/fuzz-trial.ts";
