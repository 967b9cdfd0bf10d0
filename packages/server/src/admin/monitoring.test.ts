// cspell:ignore cuont
// Checks that every expression in the dashboard and alert rules of examples/monitoring is valid PromQL and uses only
// metrics and quantiles that the server exports.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { parser } from "@prometheus-io/lezer-promql";
import { collectDefaultMetrics, Registry } from "prom-client";
import { parse } from "yaml";
import { metricDefinitions } from "../service/index.ts";

const read = (name: string) =>
  readFileSync(new URL(`../../../../examples/monitoring/${name}`, import.meta.url), "utf8");

const serverMetrics = new Map(
  Object.values(metricDefinitions)
    .flat()
    .map(({ description }) => [description.name, description]),
);
const process = new Registry();
collectDefaultMetrics({ register: process });
const processMetrics = new Set(process.getMetricsAsArray().map(({ name }) => name));

interface Selector {
  readonly metric: string;
  readonly quantile: string | undefined;
}

function selectorsIn(expression: string): Selector[] {
  // Substitute the variable that Grafana would fill in.
  const text = expression.replace("$__rate_interval", "5m");
  const selectors: Selector[] = [];
  parser.parse(text).iterate({
    enter({ type, from, to }) {
      assert.ok(!type.isError, `"${expression}" has a syntax error at ${from}`);
      if (type.name !== "VectorSelector") return;
      const selector = text.slice(from, to);
      selectors.push({
        metric: /^\w+/.exec(selector)?.[0] ?? "",
        quantile: /quantile="([^"]*)"/.exec(selector)?.[1],
      });
    },
  });
  return selectors;
}

function checkExpression(expression: string): void {
  const selectors = selectorsIn(expression);
  assert.notEqual(selectors.length, 0, expression);
  for (const { metric, quantile } of selectors) {
    const definition = serverMetrics.get(metric);
    assert.ok(
      definition !== undefined || processMetrics.has(metric) || metric === "up",
      `the server does not export ${metric}`,
    );
    if (definition?.kind !== "summary") assert.equal(quantile, undefined, expression);
    else assert.ok((definition.isDetailed ? ["0.5", "0.9", "0.99"] : ["0.5"]).includes(quantile ?? ""), expression);
  }
}

test("every alert uses exported metrics", () => {
  const { groups } = parse(read("alerts.yml")) as { groups: { rules: { alert: string; expr: string }[] }[] };
  const rules = groups.flatMap((group) => group.rules);
  assert.ok(rules.length > 5);
  for (const { expr } of rules) checkExpression(expr);
});

test("every dashboard panel uses exported metrics", () => {
  const { panels } = JSON.parse(read("grafana.json")) as { panels: { targets?: { expr: string }[] }[] };
  const expressions = panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr));
  assert.ok(expressions.length > 20);
  for (const expression of expressions) checkExpression(expression);
});

test("the check detects a wrong name, a wrong quantile and a syntax error", () => {
  for (const wrong of ["rate(znode_cuont[5m])", 'fsynctime{quantile="0.99"}', "sum(znode_count", "readlatency"])
    assert.throws(() => checkExpression(wrong), Error, `accepted: ${wrong}`);
});
