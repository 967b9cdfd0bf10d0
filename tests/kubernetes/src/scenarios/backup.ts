import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { assertNoProblems, checkEqualTrees } from "../checks.ts";
import type { Namespace } from "../namespace.ts";
import { CLIENT_PORT, Release } from "../release.ts";
import type { Scenario, Testbed } from "../testbed.ts";
import { waitFor } from "../wait-for.ts";

/** The CronJob is started by hand. Its schedule is February 29. */
const BACKUP = { enabled: true, schedule: "0 0 29 2 *" };

export const backupToVolume: Scenario = {
  name: "backup-volume",
  isMeasured: false,
  async run(testbed) {
    await testbed.namespace.apply({
      apiVersion: "v1",
      kind: "PersistentVolumeClaim",
      metadata: { name: "backups" },
      spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } },
    });
    await backUpAndRestore(testbed, "a volume", {
      source: { backup: { ...BACKUP, existingClaim: "backups" } },
      target: { restore: { existingClaim: "backups", from: testbed.release.name } },
      targetName: "restored",
    });
  },
};

export const backupToS3: Scenario = {
  name: "backup-s3",
  isMeasured: false,
  async run(testbed) {
    const s3 = await startSeaweedFs(testbed.namespace);
    const url = "s3://backups/zk";
    await backUpAndRestore(testbed, "S3 (SeaweedFS)", {
      source: { s3, backup: { ...BACKUP, url } },
      target: { s3, restore: { from: url } },
      targetName: testbed.release.name,
    });
  },
};

async function backUpAndRestore(
  testbed: Testbed,
  destination: string,
  { source, target, targetName }: { source: object; target: object; targetName: string },
): Promise<void> {
  const { namespace, agent, release } = testbed;
  const backUp = async () => {
    const job = `${release.name}-backup-now`;
    await namespace.kubectl("delete", "job", job, "--ignore-not-found");
    await namespace.kubectl("create", "job", job, `--from=cronjob/${release.name}-backup`);
    await namespace.kubectl("wait", "--for=condition=Complete", `job/${job}`, "--timeout=180s");
    return namespace.kubectl("logs", `job/${job}`);
  };
  // The old client's address outlives the release, and is pointed at the new one.
  const pointServiceAt = (name: string) =>
    namespace.apply({
      apiVersion: "v1",
      kind: "Service",
      metadata: { name: "application" },
      spec: {
        selector: { "app.kubernetes.io/instance": name, "vivarium.io/member": "true" },
        ports: [{ port: CLIENT_PORT }],
      },
    });
  const service = `application:${CLIENT_PORT}`;

  await pointServiceAt(release.name);
  await testbed.install(3, source);
  await agent.call("openLongLivedSession", service, "/writes/other");
  await testbed.underLoad({
    title: "Take a full backup",
    voters: 3,
    run: async () => assert.match(await backUp(), /full/i),
  });
  testbed.progress("Take an incremental backup");
  assert.match(await backUp(), /incremental/i);
  const expected = await agent.call("readTree", service, "/writes");
  const [old] = await agent.call("statuses");

  testbed.progress("Delete the release and its volumes");
  await release.uninstallWithVolumes();
  await pointServiceAt(targetName);
  testbed.release = new Release(namespace, agent, targetName);
  await testbed.install(3, target);
  for (const { name } of namespace.servers) {
    assertNoProblems(checkEqualTrees(expected, await agent.call("readTree", testbed.release.address(name), "/writes")));
  }
  assert.notEqual((await agent.call("statuses"))[0]?.clusterId, old?.clusterId, "the cluster ID was not replaced");
  await waitFor("the old client to open a new session", () => agent.call("checkSessionRenewed"), { timeoutMs: 60_000 });

  // The restore values are still set, and must not take effect a second time.
  const first = testbed.release.podName(0);
  await testbed.underLoad({
    title: "Lose the volume of pod 0 after the restore",
    voters: 3,
    isPlanned: false,
    run: async () => {
      await testbed.release.kill([first], { loseVolume: "data" });
      return [first];
    },
  });
  await testbed.checkAllWrites();
  testbed.report(
    `A backup to ${destination} was restored into a new release, after the old one and its volumes were deleted. ` +
      `All ${expected.length.toLocaleString("en-US")} znodes were equal. The old client got SessionExpired and opened a new session.`,
  );
}

/** Starts an S3 server with the bucket "backups", and returns the chart's `s3` values for it. */
async function startSeaweedFs(namespace: Namespace): Promise<object> {
  const port = 8333;
  const metadata = { name: "s3", labels: { app: "s3" } };
  const stringData = { AWS_ACCESS_KEY_ID: "test", AWS_SECRET_ACCESS_KEY: randomBytes(16).toString("hex") };
  const container = {
    name: "seaweedfs",
    image: namespace.environment.s3Image,
    command: ["weed", "server", "-s3", "-dir=/tmp", "-master.volumeSizeLimitMB=64", "-volume.max=32"],
    envFrom: [{ secretRef: { name: "s3" } }],
    resources: { requests: { cpu: "50m" } },
    readinessProbe: { tcpSocket: { port }, periodSeconds: 1 },
  };
  await namespace.apply(
    { apiVersion: "v1", kind: "Secret", metadata, stringData },
    { apiVersion: "v1", kind: "Service", metadata, spec: { selector: metadata.labels, ports: [{ port }] } },
    {
      apiVersion: "v1",
      kind: "Pod",
      metadata,
      spec: { terminationGracePeriodSeconds: 1, enableServiceLinks: false, containers: [container] },
    },
  );
  await namespace.kubectl("wait", "--for=condition=Ready", "pod/s3", "--timeout=240s");
  const input = "s3.bucket.create -name backups\n";
  await namespace.run("kubectl", ["exec", "--stdin", "s3", "--", "weed", "shell"], { input });
  return { secretName: "s3", endpoint: `http://s3:${port}` };
}
