import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { createTempDirectory } from "@vivarium/test-support";
import { freePorts } from "@vivarium/test-support/processes";
import { cliCommand } from "../../../testing/cli-command.ts";
import { FakeTerminal } from "../../../testing/fake-terminal.ts";

interface Cluster {
  /** Undefined if the release has no objects yet. */
  readonly replicas?: number;
  /** The key `scale` of the state ConfigMap. */
  record?: string;
  /** A record that another Job writes just before the first patch arrives. */
  competingRecord?: string | undefined;
  /** A record that reads return after a patch has succeeded. It supersedes a Job that would keep waiting. */
  readonly laterRecord?: string;
}

/** Runs the command against a stand-in for the API server, and against pods that are all down. */
async function scale(t: TestContext, cluster: Cluster, args: string): Promise<string> {
  let laterRecord: string | undefined;
  const api = createServer(async (request, response) => {
    const { replicas } = cluster;
    const respond = (status: number, body = {}) => response.writeHead(status).end(JSON.stringify(body));
    if (replicas === undefined) return respond(404);
    if (request.url === "/apis/apps/v1/namespaces/ns/statefulsets/zk") return respond(200, { spec: { replicas } });
    if (request.url !== "/api/v1/namespaces/ns/configmaps/zk-state") return respond(404);
    if (request.method === "PATCH") {
      const { metadata, data } = (await json(request)) as Record<string, Record<string, string> | undefined>;
      if (cluster.competingRecord !== undefined) cluster.record = cluster.competingRecord;
      cluster.competingRecord = undefined;
      if (metadata?.["resourceVersion"] !== `${cluster.record}`) return respond(409);
      cluster.record = data?.["scale"] ?? "";
      laterRecord = cluster.laterRecord;
    }
    const current = laterRecord ?? cluster.record;
    return respond(200, { metadata: { resourceVersion: `${current}` }, data: { scale: current } });
  }).listen(0, "127.0.0.1");
  await once(api, "listening");
  const account = createTempDirectory();
  t.after(() => api.close());
  await writeFile(join(account, "token"), "token");
  const terminal = new FakeTerminal();
  const code = await cliCommand("kubernetes")({
    args: [
      ...`scale --name=zk --namespace=ns --host-template=127.0.0.1 --port=${await freePorts(1)} ${args}`.split(" "),
      `--api-server=http://127.0.0.1:${(api.address() as AddressInfo).port}`,
      "--api-timeout=600000",
      `--service-account-dir=${account}`,
    ],
    terminal,
  });
  return `${code} ${terminal.printed}${terminal.errors}`;
}

const record = (servers: number, highestVoter: number) => `servers=${servers} observers=0 highestVoter=${highestVoter}`;

const cases: readonly { title: string; cluster: Cluster; args: string; output: RegExp; recorded?: string }[] = [
  {
    title: "succeeds before the first install, when neither objects nor certificates exist",
    cluster: {},
    args: "--phase=pre --servers=3 --ca=/no/such/ca.crt",
    output: /^0 Done\. No pod will be deleted/,
  },
  {
    title: "records a larger target while the ensemble is down",
    cluster: { replicas: 3, record: record(3, 3) },
    args: "--phase=pre --servers=5",
    output: /^0 Done\. No pod will be deleted/,
    recorded: record(5, 3),
  },
  {
    title: "allows the rollback of a scale-up that added no voter",
    cluster: { replicas: 5, record: record(5, 3) },
    args: "--phase=pre --servers=3",
    output: /^0 Done\. No leader is reachable/,
    recorded: record(3, 3),
  },
  {
    title: "does not overwrite the record of a Job that is about to add a voter",
    cluster: { replicas: 5, record: record(5, 3), competingRecord: record(5, 4), laterRecord: record(7, 4) },
    args: "--phase=pre --servers=3",
    output: /^1 .*This Job was superseded/s,
    recorded: record(3, 4),
  },
  {
    title: "times out while a pod that would be deleted may be a voter",
    cluster: { replicas: 5, record: record(5, 4) },
    args: "--phase=pre --servers=3 --timeout=1",
    output: /^1 .*Timed out after 1 s\..*No pod has been deleted/s,
    recorded: record(3, 4),
  },
  {
    title: "stops if a later upgrade has another target",
    cluster: { replicas: 5, record: record(3, 3) },
    args: "--phase=post --servers=5",
    output: /^1 .*This Job was superseded/,
    recorded: record(3, 3),
  },
];

for (const { title, cluster, args, output, recorded } of cases) {
  test(`kubernetes scale ${title}`, async (t) => {
    assert.match(await scale(t, cluster, args), output);
    assert.equal(cluster.record, recorded);
  });
}
