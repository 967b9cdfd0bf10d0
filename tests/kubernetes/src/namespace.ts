import type { ChildProcessWithoutNullStreams } from "node:child_process";
import { appendFileSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { checkServerOutput } from "@vivarium/test-support";
import { AgentClient } from "./agent-client.ts";
import type { Pod } from "./checks.ts";
import type { Cluster, RunOptions } from "./cluster.ts";

/** What all scenarios of a run share. */
export interface Environment {
  readonly cluster: Cluster;
  readonly chart: string;
  readonly image: string;
  readonly s3Image: string;
  readonly apacheImage: string;
  /** The path of the agent's bundle. */
  readonly agentFile: string;
}

interface PodResource {
  metadata: { name: string; uid: string; deletionTimestamp?: string; labels?: Record<string, string> };
  spec: { nodeName?: string };
  status: {
    podIP?: string;
    conditions?: { type: string; status: string }[];
    initContainerStatuses?: ContainerStatus[];
    containerStatuses?: ContainerStatus[];
  };
}

interface ContainerStatus {
  name: string;
  containerID?: string;
  restartCount: number;
  lastState?: { terminated?: { reason?: string } };
}

/** The namespace of one scenario. It follows the server pods, and saves the logs of all pods in `logFolder`. */
export class Namespace {
  readonly name: string;
  readonly environment: Environment;
  readonly #logFolder: string;
  readonly #servers = new Map<string, Pod>();
  readonly #followedContainers = new Set<string>();
  readonly #children: ChildProcessWithoutNullStreams[] = [];
  #isCreated = false;
  #hasWatchEnded = false;
  onServersChanged = () => {};

  constructor(environment: Environment, name: string, logFolder: string) {
    this.environment = environment;
    this.name = name;
    this.#logFolder = logFolder;
    mkdirSync(logFolder, { recursive: true });
  }

  /** The pods of the voters and observers, sorted by name. */
  get servers(): Pod[] {
    if (this.#hasWatchEnded) throw new Error(`the watch on the pods of ${this.name} has ended`);
    return [...this.#servers.values()].sort((a, b) => a.name.localeCompare(b.name));
  }

  /** The pods of the console. */
  async consoles(): Promise<Pod[]> {
    const json = await this.kubectl("get", "pods", "--selector=app.kubernetes.io/component=console", "--output=json");
    return (JSON.parse(json).items as PodResource[]).map((pod) => podOf(pod, "console"));
  }

  async create(): Promise<void> {
    await this.kubectl("create", "namespace", this.name);
    this.#isCreated = true;
    await this.kubectl("wait", "--for=create", "serviceaccount/default", "--timeout=60s");
    await this.kubectl("create", "configmap", "agent", `--from-file=agent.mjs=${this.environment.agentFile}`);
    const watch = this.#spawn("get", "--raw", `/api/v1/namespaces/${this.name}/pods?watch=true&timeoutSeconds=7200`);
    watch.on("close", () => {
      this.#hasWatchEnded = true;
    });
    createInterface({ input: watch.stdout }).on("line", (line) => {
      const { type, object } = JSON.parse(line) as { type: string; object: PodResource };
      if (type === "ERROR") this.#hasWatchEnded = true;
      if (this.#hasWatchEnded) return;
      this.#followLogs(object);
      if (object.metadata.labels?.["vivarium.io/member"] !== "true") return;
      if (type === "DELETED") this.#servers.delete(object.metadata.name);
      else this.#servers.set(object.metadata.name, podOf(object, "vivarium"));
      this.onServersChanged();
    });
  }

  async delete(): Promise<void> {
    this.disconnect();
    if (this.#isCreated) await this.kubectl("delete", "namespace", this.name, "--ignore-not-found", "--wait=false");
  }

  /** Stops the watch, the agents and the saving of logs. */
  disconnect(): void {
    for (const child of this.#children) this.environment.cluster.kill(child);
  }

  kubectl(...args: string[]): Promise<string> {
    return this.run("kubectl", args);
  }

  run(program: "kubectl" | "helm", args: readonly string[], options?: RunOptions): Promise<string> {
    this.log("commands", `${new Date().toISOString()} ${program} ${args.join(" ")}`);
    return this.environment.cluster.run([program, "--namespace", this.name, ...args], options);
  }

  async apply(...items: object[]): Promise<void> {
    await this.run("kubectl", ["apply", "-f", "-"], {
      input: JSON.stringify({ apiVersion: "v1", kind: "List", items }),
    });
  }

  /** Starts an agent in a new pod. `pod` and `container` are added to their specifications. */
  async startAgent(name: string, pod: object = {}, container: object = {}): Promise<AgentClient> {
    await this.apply({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name, labels: { app: name } },
      spec: {
        terminationGracePeriodSeconds: 1,
        volumes: [{ name: "agent", configMap: { name: "agent" } }],
        containers: [
          {
            name: "agent",
            image: this.environment.image,
            command: ["sleep", "infinity"],
            resources: { requests: { cpu: "50m" } },
            volumeMounts: [{ name: "agent", mountPath: "/agent" }],
            ...container,
          },
        ],
        ...pod,
      },
    });
    await this.kubectl("wait", "--for=condition=Ready", `pod/${name}`, "--timeout=180s");
    const child = this.#spawn("exec", "--stdin", name, "--", "node", "/agent/agent.mjs");
    return new AgentClient(child, (line) => this.log(name, line));
  }

  log(file: string, line: string): void {
    appendFileSync(join(this.#logFolder, `${file}.log`), `${line}\n`);
  }

  /** Saves the state of the namespace beside the logs. Secrets are left out. */
  async saveDiagnostics(): Promise<void> {
    const commands = {
      "resources.txt": ["get", "pods,statefulsets,jobs,persistentvolumeclaims,endpointslices", "--output=wide"],
      "pods.txt": ["describe", "pods"],
      "events.txt": ["get", "events", "--sort-by=.lastTimestamp"],
      "configmaps.yaml": ["get", "configmaps", "--selector=app.kubernetes.io/name=vivarium", "--output=yaml"],
    };
    for (const [file, args] of Object.entries(commands)) {
      writeFileSync(join(this.#logFolder, file), await this.kubectl(...args).catch(String));
    }
  }

  #spawn(...args: string[]): ChildProcessWithoutNullStreams {
    const child = this.environment.cluster.spawn(["kubectl", "--namespace", this.name, ...args]);
    this.#children.push(child);
    return child;
  }

  /** Saves logs as they are written, because Kubernetes deletes them with the pod. */
  #followLogs({ metadata, status }: PodResource): void {
    if (metadata.labels?.["app.kubernetes.io/name"] !== "vivarium") return;
    for (const { name, containerID } of [
      ...(status.initContainerStatuses ?? []),
      ...(status.containerStatuses ?? []),
    ]) {
      if (containerID === undefined || this.#followedContainers.has(containerID)) continue;
      this.#followedContainers.add(containerID);
      const logs = this.#spawn("logs", "--follow", "--timestamps", metadata.name, "--container", name);
      createInterface({ input: logs.stdout }).on("line", (line) => {
        checkServerOutput(line);
        this.log(metadata.name, line);
      });
      logs.stderr.resume();
    }
  }
}

function podOf({ metadata, spec, status }: PodResource, containerName: string): Pod {
  const container = status.containerStatuses?.find(({ name }) => name === containerName);
  return {
    name: metadata.name,
    uid: metadata.uid,
    ip: status.podIP,
    node: spec.nodeName,
    containerId: container?.containerID?.replace(/^.*\//, ""),
    restarts: container?.restartCount ?? 0,
    lastExitReason: container?.lastState?.terminated?.reason,
    isReady: status.conditions?.some(({ type, status }) => type === "Ready" && status === "True") ?? false,
    isTerminating: metadata.deletionTimestamp !== undefined,
  };
}
