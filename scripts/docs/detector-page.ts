// `npm run detectors`: measures every failure detector on simulated networks, and generates the tables and plots in
// benchmarks/detectors/README.md. A fixed seed makes the results the same on every machine.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { parseArgs } from "node:util";
import type { DetectorChoice } from "../../packages/core/src/failure-detector/index.ts";
import type { Heartbeat } from "../../packages/core/src/failure-detector/testing/networks.ts";
import type { Quality } from "../../packages/core/src/failure-detector/testing/quality.ts";
import { install, root, useSource } from "../setup.ts";

const { values } = parseArgs({ options: { check: { type: "boolean" }, help: { type: "boolean" } } });
if (values.help) {
  console.log(
    "usage: npm run detectors -- [--check]\nUpdates benchmarks/detectors/README.md. With --check, fails if the page is out of date.",
  );
  process.exit(0);
}

install();
useSource();
const { drawCurves, replaceBetweenMarks } = await import("../../benchmarks/src/comparison/index.ts");
const { createDetector, LivenessMonitor } = await import("../../packages/core/src/failure-detector/index.ts");
const { NETWORKS, trace } = await import("../../packages/core/src/failure-detector/testing/networks.ts");
const { qualityOf } = await import("../../packages/core/src/failure-detector/testing/quality.ts");

/** One day of heartbeats between two servers with tickTime=2000. */
const TRACE = { intervalMs: 1000, count: 86_400, seed: 702 };
const MARGINS_MS = [0, 25, 50, 100, 200, 400, 700, 1000, 1400, 2000];
/** The false-positive rate at which detectors are compared: one per 1,000 heartbeats. */
const EQUAL_MISTAKES_PER_HOUR = 3.6;
const SYNC_LIMIT_MS = 10_000;
const DETECTORS: { choice: DetectorChoice; colour: string }[] = [
  { choice: { kind: "fixed" }, colour: "#6b6b6b" },
  { choice: { kind: "chen" }, colour: "#c4572e" },
  { choice: { kind: "bertier" }, colour: "#2e8b57" },
  { choice: { kind: "phi", threshold: 3 }, colour: "#1b6ca8" },
  { choice: { kind: "histogram", quantile: 0.99 }, colour: "#8e44ad" },
];

const measure = (choice: DetectorChoice, heartbeats: Heartbeat[]) =>
  qualityOf(createDetector(choice, TRACE.intervalMs), heartbeats);

/** Finds the smallest margin, in steps of 4 ms, that stays within the target false-positive rate. */
function tuneMargin(choice: DetectorChoice, heartbeats: Heartbeat[], evaluate = measure) {
  let marginMs = 4092;
  for (let stepMs = 2048; stepMs >= 4; stepMs /= 2) {
    const { mistakesPerHour } = evaluate({ ...choice, marginMs: marginMs - stepMs }, heartbeats);
    if (mistakesPerHour <= EQUAL_MISTAKES_PER_HOUR) marginMs -= stepMs;
  }
  return { marginMs, ...evaluate({ ...choice, marginMs }, heartbeats) };
}

/** Measures a detector with its default parameters. */
function withDefaults({ kind }: DetectorChoice, heartbeats: Heartbeat[]) {
  const monitor = new LivenessMonitor({ kind }, TRACE.intervalMs);
  return qualityOf(
    { heartbeat: (atMs) => monitor.recordActivity(atMs), deadline: () => monitor.deadlineMs },
    heartbeats,
  );
}

/**
 * Measures a detector as it is used on connections: a false positive closes the connection, and the next connection
 * starts with a new detector.
 */
function onConnections(choice: DetectorChoice, heartbeats: Heartbeat[]) {
  let monitor = new LivenessMonitor(choice, TRACE.intervalMs);
  let deadlineMs = Number.POSITIVE_INFINITY;
  const heartbeat = (atMs: number) => {
    if (atMs > deadlineMs) monitor = new LivenessMonitor(choice, TRACE.intervalMs);
    monitor.recordActivity(atMs);
    deadlineMs = Math.min(monitor.deadlineMs, atMs + SYNC_LIMIT_MS);
  };
  return qualityOf({ heartbeat, deadline: () => deadlineMs }, heartbeats);
}

const cells = ({ detectionMs, mistakesPerHour, availability }: Quality) =>
  `${Math.round(detectionMs)} | ${mistakesPerHour.toFixed(2)} | ${(availability * 100).toFixed(4)} %`;

function table(heartbeats: Heartbeat[]) {
  const rows = DETECTORS.map(({ choice }) => {
    const best = tuneMargin(choice, heartbeats);
    return `| ${choice.kind} | ${cells(withDefaults(choice, heartbeats))} | ${best.marginMs} | ${cells(best)} |`;
  });
  const metrics = "detection, ms | mistakes an hour | availability";
  return [
    `| detector | defaults: ${metrics} | tuned: margin, ms | ${metrics} |`,
    `|---|${"--:|".repeat(7)}`,
    ...rows,
  ].join("\n");
}

function plot(name: string, heartbeats: Heartbeat[]) {
  const curves = DETECTORS.map(({ choice, colour }) => {
    const qualities = MARGINS_MS.map((marginMs) => measure({ ...choice, marginMs }, heartbeats));
    const points = qualities
      .filter(({ mistakesPerHour }) => mistakesPerHour > 0)
      .map(({ detectionMs, mistakesPerHour }) => [detectionMs - TRACE.intervalMs, mistakesPerHour]);
    return { name: choice.kind, colour, points };
  });
  return drawCurves(
    {
      title: `${name}: lower and further left is better`,
      x: { name: "mean detection time beyond the 1000 ms between heartbeats, ms", scale: "value" },
      y: { name: "mistakes an hour", scale: "log" },
    },
    curves,
  );
}

const folder = join(root, "benchmarks", "detectors");
const sections = NETWORKS.map(({ name, about, network }) => {
  const heartbeats = trace(network, TRACE);
  const picture = `detectors-${name.toLowerCase().replaceAll(" ", "-")}.svg`;
  if (!values.check) writeFileSync(join(folder, picture), plot(name, heartbeats));
  const section = `### ${name}\n\n${about}\n\n${table(heartbeats)}\n`;
  console.log(section);
  return `${section}\n![${name}: mistakes by detection time](${picture})`;
});

const pairs = NETWORKS.map(({ name, network }) => {
  const heartbeats = trace(network, TRACE);
  const tuned = (kind: DetectorChoice["kind"]) => tuneMargin({ kind }, heartbeats, onConnections);
  return { name, fixed: tuned("fixed"), phi: tuned("phi") };
});
const pairTable = [
  "| network | fixed: margin, ms | detection, ms | mistakes an hour | availability | phi: margin, ms | detection, ms | mistakes an hour | availability |",
  `|---|${"--:|".repeat(8)}`,
  ...pairs.map(
    ({ name, fixed, phi }) => `| ${name} | ${fixed.marginMs} | ${cells(fixed)} | ${phi.marginMs} | ${cells(phi)} |`,
  ),
].join("\n");
console.log(pairTable);

const page = join(folder, "README.md");
const before = readFileSync(page, "utf8");
const withSections = replaceBetweenMarks(before, sections.join("\n\n"), "detectors");
const after = replaceBetweenMarks(withSections, pairTable, "connections");
if (!values.check) writeFileSync(page, after);
else if (after !== before) {
  console.error("benchmarks/detectors/README.md is out of date. Run npm run detectors.");
  process.exitCode = 1;
}
