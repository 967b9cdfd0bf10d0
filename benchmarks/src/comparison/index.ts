// The comparison with Apache ZooKeeper: benchmark suites, result tables and plots.
export type { Role, RunningEnsemble, RunningServer, Target } from "./contender.ts";
export { replaceBetweenMarks } from "./page.ts";
export { scales } from "./part.ts";
export { FAILOVER_MARGINS_MS } from "./parts/failover.ts";
export { suites } from "./parts/index.ts";
export { drawCurves, drawPlot, plots } from "./plots.ts";
export { type Results, ResultsCollector, resultsText } from "./results.ts";
export { type Plan, runSuites } from "./run-parts.ts";
export { stallReader } from "./stall-reader.ts";
export { goalRows, otherRows } from "./summary.ts";
export { table } from "./table.ts";
export { buildZkload } from "./zkload.ts";
