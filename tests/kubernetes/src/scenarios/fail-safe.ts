/** Mistakes and accidents that the chart cannot prevent. None may lose a write or start a second ensemble. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { Scenario, Testbed } from "../testbed.ts";
import { waitFor } from "../wait-for.ts";

export const allVolumesLost: Scenario = {
  name: "all-volumes-lost",
  isMeasured: false,
  async run(testbed) {
    const { release, namespace } = testbed;
    await testbed.install(3);
    const pods = namespace.servers.map(({ name }) => name);
    testbed.progress("Lose all pods and volumes");
    await release.kill(pods, { loseVolume: "data" });
    for (const pod of pods) await release.waitForPrepareLog(pod, /all volumes are lost.*restore/is);
    // An upgrade must not clear the record of the first install. It fails, because no pod becomes ready.
    await assert.rejects(release.upgrade({}, { flags: ["--timeout=30s"] }));
    await assertNoWrites(testbed, 3);
    testbed.report("With all volumes lost, no pod started an empty ensemble, and each logged how to restore a backup.");
  },
};

export const quorumLost: Scenario = {
  name: "quorum-lost",
  isMeasured: false,
  async run(testbed) {
    const { release, namespace } = testbed;
    const survivor = release.podName(2);
    await testbed.install(3);
    await testbed.underLoad({ title: "Write", voters: 3, run: async () => {} });
    testbed.progress(`Lose all volumes but that of ${survivor}`);
    await release.kill([release.podName(0), release.podName(1)], { loseVolume: "data" });
    await release.waitForPrepareLog(release.podName(0), /vivarium recover/);
    await release.waitForPrepareLog(release.podName(1), /vivarium recover/);
    await assertNoWrites(testbed, 3);

    testbed.progress(`Recover from ${survivor}`);
    await release.upgrade({ maintenance: { pods: ["all"] } }, { wait: false });
    await release.deletePods([0, 1, 2].map((ordinal) => release.podName(ordinal)));
    await release.waitForPrepareLog(survivor, /held for maintenance/);
    const recover = ["vivarium", "recover", "/data/conf/zoo.cfg", "--yes"];
    await namespace.kubectl("exec", survivor, "--container=prepare", "--", ...recover);
    await release.endMaintenance();
    await release.waitForPods(3);
    await testbed.underLoad({ title: "Write again", voters: 3, run: async () => {} });
    await testbed.checkAllWrites();
    testbed.report(
      "With two of three volumes lost, no pod accepted writes. `vivarium recover` on the third restored all data and three voters.",
    );
  },
};

export const noPodReady: Scenario = {
  name: "no-pod-ready",
  isMeasured: false,
  async run(testbed) {
    const { release, namespace } = testbed;
    const memory = (limit: string) => ({
      resources: { requests: { cpu: "50m", memory: "16Mi" }, limits: { memory: limit } },
    });
    /** The commands of "No pod is ready" in docs/operations/kubernetes.md. */
    const replaceAllPods = async (values: object) => {
      await release.upgrade(values, { wait: false, flags: ["--set", "maintenance.pods={all}"] });
      const selector = `app.kubernetes.io/instance=${release.name},vivarium.io/member=true`;
      await namespace.kubectl("delete", "pod", "--selector", selector, "--wait=false");
      await release.upgrade({});
      await release.waitForPods(3);
    };
    const failingUpgrade = (values: object) => assert.rejects(release.upgrade(values, { flags: ["--timeout=45s"] }));

    testbed.progress("Install with a wrong image, and correct it");
    await failingUpgrade({ servers: 3, minReadySeconds: 0, image: "localhost/missing:1" });
    await replaceAllPods({ image: namespace.environment.image });
    await testbed.underLoad({ title: "Write", voters: 3, run: async () => {} });

    testbed.progress("Give all pods too little memory");
    const [first, second, last] = [release.podName(0), release.podName(1), release.podName(2)];
    await release.upgrade(memory("16Mi"), { wait: false, flags: ["--no-hooks"] });
    await release.deletePods([first, second, last]);
    await waitFor("the new pods", () => namespace.servers.length === 3);

    testbed.progress("Correct the memory with an upgrade alone");
    const before = namespace.servers;
    await failingUpgrade(memory("1Gi"));
    const replaced = before.filter(({ name, uid }) => release.pod(name).uid !== uid).map(({ name }) => name);
    assert.deepEqual(replaced, [last], "the pods that the upgrade replaced");
    assert.ok(!namespace.servers.some(({ isReady }) => isReady), "a pod is ready");

    testbed.progress("Replace all pods");
    await replaceAllPods({});
    await testbed.underLoad({
      title: `Delete the volume of ${second}`,
      voters: 3,
      isPlanned: false,
      run: async () => {
        const volume = await release.volumeOf(second, "data");
        await release.deleteVolume(second);
        await release.waitForPods(3);
        assert.notEqual(await release.volumeOf(second, "data"), volume, `${second} kept its volume`);
        return [second];
      },
    });
    await testbed.checkAllWrites();
    testbed.report(
      "While no pod was ready, an upgrade replaced only the last one. Replacing all pods corrected a wrong image and too little memory.",
    );
  },
};

export const oldVolume: Scenario = {
  name: "old-volume",
  isMeasured: false,
  async run(testbed) {
    const { release, namespace } = testbed;
    const pod = release.podName(0);
    const shell = (script: string) => namespace.kubectl("exec", pod, "--container=prepare", "--", "sh", "-ec", script);
    const hold = async (...pods: string[]) => {
      await release.upgrade({ maintenance: { pods: ["all"] } }, { wait: false });
      await release.deletePods(pods);
      for (const name of pods) await release.waitForPrepareLog(name, /held for maintenance/);
    };
    await testbed.install(1);
    testbed.progress(`Copy the volume of ${pod}, and scale to 3`);
    await hold(pod);
    await shell("cd /data; tar -cf copy.tar conf version-2");
    await release.endMaintenance({ servers: 3 });
    await release.waitForPods(3);
    await testbed.underLoad({ title: "Write", voters: 3, run: async () => {} });

    testbed.progress(`Put the copy back, and start ${pod} first`);
    const others = [release.podName(1), release.podName(2)];
    await hold(pod, ...others);
    await shell("cd /data; rm -r conf version-2; tar -xf copy.tar");
    await release.upgrade({ maintenance: { pods: others } }, { wait: false });
    await release.refreshMounts();
    await release.waitForPrepareLog(pod, /other pods may have become voters/);
    await Promise.all([
      release.endMaintenance(),
      release.waitForPrepareLog(pod, /out of date.*delete PersistentVolumeClaim/).then(() => release.deleteVolume(pod)),
    ]);
    await release.waitForPods(3);
    await testbed.checkAllWrites();
    testbed.report("A copy of pod 0's volume from when it was the only voter did not start a second cluster.");
  },
};

export const scaledByHand: Scenario = {
  name: "scaled-by-hand",
  isMeasured: false,
  async run(testbed) {
    const { release, namespace } = testbed;
    const scale = async (replicas: number) => {
      await namespace.kubectl("scale", `statefulset/${release.name}`, `--replicas=${replicas}`);
    };
    await testbed.install(3);
    await release.moveLeader(2);
    await testbed.underLoad({ title: "kubectl scale to 5", voters: 3, pods: 5, run: () => scale(5) });
    await testbed.underLoad({
      title: "kubectl scale to 1, and back to 3",
      voters: 3,
      isPlanned: false,
      run: async () => {
        await scale(1);
        await waitFor("four pods to end", () => namespace.servers.length === 1);
        await assertNoWrites(testbed, 1);
        await scale(3);
        return [release.podName(1), release.podName(2)];
      },
    });
    await testbed.underLoad({
      title: "helm upgrade to 5 after kubectl scale",
      voters: 5,
      run: async () => {
        // Helm 4 refuses to change a field that kubectl has changed.
        const isHelm3 = (await namespace.run("helm", ["version", "--short"])).startsWith("v3");
        await release.upgrade({ servers: 5 }, { flags: isHelm3 ? [] : ["--force-conflicts"] });
      },
    });
    await testbed.checkAllWrites();
    testbed.report(
      "`kubectl scale` never changed the voters. Additional pods did not vote, and one pod of three refused writes until the others returned.",
    );
  },
};

export const interruptedUpgrade: Scenario = {
  name: "interrupted-upgrade",
  isMeasured: false,
  async run(testbed) {
    const { release, namespace, agent } = testbed;
    /** Kills Helm when `trigger` resolves. Its hook Job, if one has started, keeps running. */
    const interruptThenRollBack = async (servers: number, trigger: Promise<unknown>) => {
      const controller = new AbortController();
      await Promise.all([
        assert.rejects(release.upgrade({ servers }, { signal: controller.signal }), /ended with SIGKILL/),
        trigger.then(() => controller.abort()),
      ]);
      await release.rollback();
    };
    await testbed.install(3);
    await testbed.underLoad({
      title: "Kill Helm while scaling from 3 to 5, and roll back",
      voters: 3,
      run: () =>
        interruptThenRollBack(
          5,
          waitFor("the new pods", () => namespace.servers.length === 5),
        ),
    });
    await testbed.underLoad({ title: "Repeat the upgrade", voters: 5, run: () => release.upgrade({ servers: 5 }) });
    await testbed.underLoad({
      title: "Kill Helm while scaling from 5 to 3, and roll back",
      voters: 5,
      run: () => interruptThenRollBack(3, agent.call("nextVoterCount", release.address(release.podName(0)), 5)),
    });
    await testbed.checkAllWrites();
    testbed.report(
      "Helm was killed during a scale-up and a scale-down. `helm rollback` restored the voters each time.",
    );
  },
};

export const rollback: Scenario = {
  name: "rollback",
  isMeasured: false,
  async run(testbed) {
    const { release } = testbed;
    await testbed.install(1);
    await testbed.underLoad({ title: "Scale from 1 to 3", voters: 3, run: () => release.upgrade({ servers: 3 }) });
    await release.moveLeader(2);
    await testbed.underLoad({ title: "Roll back to the first revision", voters: 1, run: () => release.rollback() });
    await testbed.underLoad({ title: "Roll back to the second revision", voters: 3, run: () => release.rollback() });
    await testbed.checkAllWrites();
    testbed.report("`helm rollback` scaled from 3 to 1 and from 1 to 3 without restarting a pod.");
  },
};

export const maintenance: Scenario = {
  name: "maintenance",
  isMeasured: false,
  async run(testbed) {
    const { release, namespace } = testbed;
    const pod = release.podName(1);
    await testbed.install(3);
    await testbed.underLoad({
      title: `Hold ${pod} and repair it`,
      voters: 3,
      run: async () => {
        await release.upgrade({ maintenance: { pods: [pod] } });
        await release.deletePods([pod]);
        await release.waitForPrepareLog(pod, /held for maintenance/);
        await namespace.kubectl(
          "exec",
          pod,
          "--container=prepare",
          "--",
          "vivarium",
          "repair",
          "/data/conf/zoo.cfg",
          "--yes",
        );
        assert.equal(release.pod(pod).containerId, undefined, `the server of ${pod} started during maintenance`);
        await release.endMaintenance();
        return [pod];
      },
    });
    await testbed.checkAllWrites();
    testbed.report(
      "Maintenance mode held one pod for `vivarium repair` while the others served, and it then rejoined.",
    );
  },
};

/** Checks that none of the `count` pods acknowledges a write, after they have had time to elect a leader. */
async function assertNoWrites({ namespace, agent, release }: Testbed, count: number): Promise<void> {
  await sleep(5000);
  assert.equal(namespace.servers.filter(({ ip }) => ip !== undefined).length, count, "pods with an address");
  for (const { name } of namespace.servers) {
    assert.equal(await agent.call("acceptsWrites", release.address(name)), false, `${name} acknowledged a write`);
  }
}
