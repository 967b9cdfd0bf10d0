import type { AgentClient } from "./agent-client.ts";
import { checkMembers, type Pod } from "./checks.ts";
import type { Namespace } from "./namespace.ts";
import { waitFor } from "./wait-for.ts";

export const CLIENT_PORT = 2181;

export type VolumeName = "data" | "datalog";

/** Small requests let several ensembles share one node. */
const TEST_VALUES = { resources: { requests: { cpu: "50m", memory: "128Mi" } }, storage: { size: "5Gi" } };

/** Helm's five minutes are short for a rolling update on a busy node. A later flag overrides this one. */
const HELM_TIMEOUT = "--timeout=9m";

/** A release of the chart, operated with the commands that the documentation gives to operators. */
export class Release {
  readonly name: string;
  readonly #namespace: Namespace;
  readonly #agent: AgentClient;
  readonly #nodeAgents = new Map<string, AgentClient>();
  #values: object;

  constructor(namespace: Namespace, agent: AgentClient, name: string) {
    this.name = name;
    this.#namespace = namespace;
    this.#agent = agent;
    this.#values = { ...TEST_VALUES, image: namespace.environment.image };
  }

  podName(ordinal: number): string {
    return `${this.name}-${ordinal}`;
  }

  pod(name: string): Pod {
    const pod = this.#namespace.servers.find((server) => server.name === name);
    if (pod === undefined) throw new Error(`the pod ${name} does not exist`);
    return pod;
  }

  address(name: string): string {
    return `${this.pod(name).ip}:${CLIENT_PORT}`;
  }

  /** Installs or upgrades the release. `values` replace the top-level values of earlier calls. */
  async upgrade(
    values: object,
    { signal, wait = true, flags = [] }: { signal?: AbortSignal; wait?: boolean; flags?: string[] } = {},
  ): Promise<void> {
    this.#values = { ...this.#values, ...values };
    const args = ["upgrade", "--install", this.name, this.#namespace.environment.chart, "--values", "-"];
    if (wait) args.push("--wait");
    args.push(HELM_TIMEOUT);
    await this.#namespace.run("helm", [...args, ...flags], { input: JSON.stringify(this.#values), signal });
  }

  /** Empties `maintenance.pods` in an upgrade that waits for the pods and promotes them. */
  async endMaintenance(values: object = {}): Promise<void> {
    const isUpdated = async () =>
      (await this.#namespace.kubectl("get", "configmap", this.name, "-o=jsonpath={.data.maintenance}")) === "";
    await Promise.all([
      this.upgrade({ ...values, maintenance: { pods: [] } }),
      waitFor("the end of the maintenance", isUpdated, { intervalMs: 2000 }).then(() => this.refreshMounts()),
    ]);
  }

  /** A change to a pod makes the kubelet update its mounted ConfigMaps at once, instead of within 90 seconds. */
  async refreshMounts(): Promise<void> {
    const selector = "--selector=vivarium.io/member=true";
    // A pod may be deleted meanwhile. The kubelet updates the others later in any case.
    await this.#namespace
      .kubectl("annotate", "pods", selector, "--overwrite", `test/refreshed=${Date.now()}`)
      .catch(() => {});
  }

  async rollback(): Promise<void> {
    await this.#namespace.run("helm", ["rollback", this.name, "--wait", HELM_TIMEOUT]);
  }

  async uninstallWithVolumes(): Promise<void> {
    await this.#namespace.run("helm", ["uninstall", this.name, "--wait"]);
    await this.#namespace.kubectl("delete", "pvc", ...(await this.#dataClaims()));
    await waitFor("the pods to end", () => this.#namespace.servers.length === 0);
  }

  /** Waits until exactly `count` pods exist, and all are ready. */
  waitForPods(count: number): Promise<void> {
    return waitFor(`${count} ready pods`, () => {
      const { servers } = this.#namespace;
      const unready = servers.filter(({ isReady, isTerminating }) => !isReady || isTerminating);
      return [
        ...(servers.length === count ? [] : [`${servers.length} pods exist`]),
        ...unready.map(({ name }) => `${name} is not ready`),
      ];
    });
  }

  /** Waits until the members of an idle ensemble agree. */
  waitForAgreement(voters: number): Promise<void> {
    const check = async () => checkMembers(await this.#agent.call("statusesWithVoters"), voters);
    return waitFor("the members to agree", check, { timeoutMs: 60_000, intervalMs: 500 });
  }

  /** Returns the pod that leads, if there is one. */
  async leader(): Promise<string | undefined> {
    return (await this.#agent.call("statuses")).find(({ state }) => state === "leader")?.pod;
  }

  /** Like `leader`, but tries again, because a status query can time out on a busy node. */
  async waitForLeader(): Promise<string> {
    let leader = "";
    const isFound = async () => {
      leader = (await this.leader()) ?? "";
      return leader !== "";
    };
    await waitFor("a leader", isFound, { timeoutMs: 30_000 });
    return leader;
  }

  /** Returns the superuser's credentials, as "super:PASSWORD". */
  async superuser(): Promise<string> {
    const encoded = await this.#namespace.kubectl("get", "secret", `${this.name}-auth`, "-o=jsonpath={.data.password}");
    return `super:${Buffer.from(encoded, "base64")}`;
  }

  async moveLeader(ordinal: number): Promise<void> {
    const pod = this.podName(ordinal);
    if ((await this.waitForLeader()) === pod) return;
    const input = await this.superuser();
    const command = ["vivarium", "member", "move-leader", String(ordinal + 1), "--server", this.address(pod)];
    const exec = ["exec", "--stdin", "client", "--", "sh", "-c", 'VIVARIUM_AUTH=$(cat) "$@"', "sh", ...command];
    const transfer = async () => {
      try {
        await this.#namespace.run("kubectl", exec, { input });
        return [];
      } catch (error) {
        // The command first queries the successor by name, and DNS may still have the address of a replaced pod.
        if (!String(error).includes("cannot take over")) throw error;
        return [String(error)];
      }
    };
    await waitFor(`${pod} to accept leadership`, transfer, { timeoutMs: 60_000, intervalMs: 1000 });
    await waitFor(`${pod} to lead`, async () => (await this.leader()) === pod, { timeoutMs: 30_000 });
  }

  /** Returns an agent that can inject faults into a pod. The first call for a node takes a few seconds. */
  async nodeAgent(pod: string | Pod): Promise<AgentClient> {
    const nodeName = (typeof pod === "string" ? this.pod(pod) : pod).node ?? "";
    const securityContext = {
      runAsUser: 0,
      capabilities: { add: ["NET_ADMIN", "NET_RAW", "SYS_ADMIN", "SYS_CHROOT", "SYS_PTRACE"] },
      appArmorProfile: { type: "Unconfined" },
    };
    const name = `faults-${this.#nodeAgents.size}`;
    const agent =
      this.#nodeAgents.get(nodeName) ??
      (await this.#namespace.startAgent(name, { nodeName, hostPID: true }, { securityContext }));
    this.#nodeAgents.set(nodeName, agent);
    return agent;
  }

  /** Kills servers with SIGKILL, and deletes their pods and one volume of each. Resolves when the old pods are gone. */
  async kill(names: readonly string[], { loseVolume }: { loseVolume?: VolumeName } = {}): Promise<void> {
    const pods = names.map((name) => this.pod(name));
    if (loseVolume !== undefined)
      await this.#namespace.kubectl("delete", "pvc", "--wait=false", ...names.map((it) => `${loseVolume}-${it}`));
    for (const pod of pods) await (await this.nodeAgent(pod.name)).call("killContainer", pod.containerId ?? "");
    await this.#delete(pods, "--grace-period=1");
  }

  /** Deletes pods, which the StatefulSet then creates again. Resolves when the old pods are gone. */
  deletePods(names: readonly string[]): Promise<void> {
    return this.#delete(names.map((name) => this.pod(name)));
  }

  /** Deletes the data volume of a pod, and the pod. Resolves when the old pod is gone. */
  async deleteVolume(pod: string): Promise<void> {
    await this.#namespace.kubectl("delete", "pvc", `data-${pod}`, "--wait=false");
    await this.deletePods([pod]);
  }

  async #delete(pods: readonly Pod[], ...options: string[]): Promise<void> {
    // kubectl itself can miss the deletion of a pod that is created again under the same name, and then waits forever.
    await this.#namespace.kubectl("delete", "pod", "--wait=false", ...options, ...pods.map(({ name }) => name));
    const isGone = () => !this.#namespace.servers.some(({ uid }) => pods.some((pod) => pod.uid === uid));
    await waitFor("the pods to be deleted", isGone);
  }

  /** Returns the name of the PersistentVolume of a pod. */
  volumeOf(pod: string, volume: VolumeName): Promise<string> {
    return this.#namespace.kubectl("get", "pvc", `${volume}-${pod}`, "-o=jsonpath={.spec.volumeName}");
  }

  /** Waits until the init container of a pod has logged a message. */
  waitForPrepareLog(pod: string, message: RegExp): Promise<void> {
    const check = async () => {
      const log = await this.#namespace.kubectl("logs", pod, "--container=prepare").catch(String);
      return message.test(log) || [`its log is: ${log}`];
    };
    return waitFor(`${pod} to log ${message}`, check, { intervalMs: 2000 });
  }

  async #dataClaims(): Promise<string[]> {
    const names = await this.#namespace.kubectl("get", "pvc", "-o=jsonpath={.items[*].metadata.name}");
    return names.split(" ").filter((name) => name.startsWith(`data-${this.name}-`));
  }
}
