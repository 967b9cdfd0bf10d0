/** Entry point of the process that measures one workload. Its argument is the workload's name. */
import process from "node:process";
import { printMeasured } from "./print-measured.ts";

await printMeasured(process.argv[2]);
