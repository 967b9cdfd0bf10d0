/** Like `measure-main.ts`, but injects the regression named by the first argument. */
import process from "node:process";
import { printMeasured } from "../print-measured.ts";
import { type RegressionName, regressions } from "./regressions.ts";

await printMeasured(process.argv[3], regressions[process.argv[2] as RegressionName]);
