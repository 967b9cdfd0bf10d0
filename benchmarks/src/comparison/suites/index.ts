/** All suites, in the order in which they run. */
import type { Suite } from "../suite.ts";
import { archive } from "./archive.ts";
import { capacitySuites } from "./capacity.ts";
import { changes } from "./changes.ts";
import { connections, latency } from "./connections.ts";
import { crowdSuites } from "./crowd.ts";
import { curves } from "./curves.ts";
import { ensemble } from "./ensemble.ts";
import { etcd } from "./etcd.ts";
import { etcdFailover } from "./etcd-failover.ts";
import { extensions } from "./extensions.ts";
import { failoverSuites } from "./failover.ts";
import { ioThreads } from "./io-threads.ts";
import { largeTransactions } from "./large-transactions.ts";
import { largeTree } from "./large-tree.ts";
import { logs } from "./logs.ts";
import { memory } from "./memory.ts";
import { metrics } from "./metrics.ts";
import { observers } from "./observers.ts";
import { opening } from "./opening.ts";
import { recipes } from "./recipes.ts";
import { sequential } from "./sequential.ts";
import { shellSuites } from "./shell.ts";
import { snapshots } from "./snapshots.ts";
import { speed } from "./speed.ts";
import { stability } from "./stability.ts";
import { start } from "./start.ts";
import { tenants } from "./tenants.ts";
import { ensembleTls, handshakes, tls } from "./tls.ts";
import { workloadSuites } from "./workloads.ts";
import { zones } from "./zones.ts";

export const suites: readonly Suite[] = [
  sequential,
  zones,
  speed,
  connections,
  ioThreads,
  tls,
  ensembleTls,
  handshakes,
  snapshots,
  memory,
  largeTree,
  largeTransactions,
  archive,
  metrics,
  ensemble,
  etcd,
  etcdFailover,
  latency,
  observers,
  tenants,
  changes,
  ...failoverSuites,
  stability,
  ...capacitySuites,
  ...crowdSuites,
  opening,
  start,
  ...workloadSuites,
  recipes,
  extensions,
  logs,
  ...shellSuites,
  curves,
];
