// Tests the integrations that operators use: Prometheus, Apache's monitoring script, systemd, the image and the Helm chart.

import { test } from "node:test";
import { isSelected, long, temporaryDir } from "../lib/suite.mjs";
import { checkZooKeeper, compareWithApache } from "./metrics.mjs";
import { chart, entrypoint, image, unit } from "./packaging.mjs";
import { alertRules, scraping } from "./prometheus.mjs";

if (isSelected("monitoring")) {
  test("the Prometheus metrics match Apache's", (t) => compareWithApache(temporaryDir(t)));
  test("Apache's check_zookeeper.py works", (t) => checkZooKeeper(temporaryDir(t)));
  test("each alert rule fires for its condition", (t) => alertRules(temporaryDir(t)));
  if (long) test("Prometheus scrapes an ensemble and runs the dashboard's queries", (t) => scraping(temporaryDir(t)));
}

if (isSelected("packaging")) {
  test("the systemd unit is valid", () => unit());
  test("the image's entry point starts an ensemble", (t) => entrypoint(temporaryDir(t)));
  if (long) test("the Helm chart renders valid resources", (t) => chart(temporaryDir(t)));
}

if (isSelected("image")) test("the Dockerfile builds a working image", (t) => image(temporaryDir(t)));
