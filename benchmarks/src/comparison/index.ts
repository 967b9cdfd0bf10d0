// The comparison with Apache ZooKeeper: benchmark suites, result tables and plots.

export { headlineSection, isHeadline, projectionTable, readmeSection, reasonsSection } from "./headline.ts";
export { incidentTable } from "./incident-table.ts";
export { replaceBetweenMarks } from "./page.ts";
export { comparePaired, pairedSetups } from "./paired.ts";
export { drawCurves, drawPlot, plots } from "./plots.ts";
export { parseResults, type Results, ResultsCollector, resultsText } from "./results.ts";
export { columnNames, commandOf, describeRun, joinParts, listCaveats, originWithCaveats } from "./run.ts";
export { type Plan, runSuites } from "./run-suites.ts";
export { stallReader } from "./stall-reader.ts";
export { type Suite, scales } from "./suite.ts";
export { failoverSuites } from "./suites/failover.ts";
export { suites } from "./suites/index.ts";
export { allRows } from "./summary.ts";
export { table } from "./table.ts";
export type { Role, RunningEnsemble, RunningServer, Target } from "./target.ts";
export { buildZkload } from "./zkload.ts";
