// Fault-injection tests against real server processes: crashes, malformed input and resource exhaustion.
export { describeTurn, longerTurn, NO_TURN } from "./abuse/attacked-ensemble.ts";
export { parseRestrictions } from "./abuse/http-grammar.ts";
export { runBorrowingCases } from "./abuse/run-borrowing-cases.ts";
export { runHttpAttacks } from "./abuse/run-http-attacks.ts";
export { runMemoryAttacks } from "./abuse/run-memory-attacks.ts";
export { runSingleAttacks, selectAttacks } from "./abuse/run-single-attacks.ts";
export { runBackupCrashTest } from "./crash/backup-crash.ts";
export { runEnsembleCrashTest } from "./crash/ensemble-crash.ts";
export { createWriters } from "./crash/harness.ts";
export { runLeaderKillTest } from "./crash/leader-kills.ts";
export { observe } from "./crash/observation.ts";
export { runPowerLossTest } from "./crash/power-loss/power-loss-crash.ts";
export { runReconfigCrashTest } from "./crash/reconfig-crash.ts";
export { runCrashTest } from "./crash/standalone-crash.ts";
export { runFuzzTest, SUBJECTS } from "./fuzz/run-fuzz-test.ts";
export { runLifeCycleTest } from "./life-cycle/run-life-cycle-test.ts";
