// Fault-injection tests against real server processes: crashes, malformed input and resource exhaustion.
export { runAbuseTest } from "./abuse/abuse-trial.ts";
export { runBackupCrashTest } from "./backup/backup-trial.ts";
export { runCrashTest } from "./crash/crash-trial.ts";
export { runEnsembleCrashTest } from "./ensemble/ensemble-trial.ts";
export { runReconfigCrashTest } from "./ensemble/reconfig-trial.ts";
export { runFuzzTest, SUBJECTS } from "./fuzz/fuzz-trial.ts";
