/** The procedure of docs/operations/bitnami.md, on a StatefulSet that runs Apache ZooKeeper in that chart's layout. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { assertNoProblems, checkDurability, checkSingleLeader, longestPauseMs } from "../checks.ts";
import { CLIENT_PORT, Release } from "../release.ts";
import { seconds } from "../results.ts";
import type { Scenario, Testbed } from "../testbed.ts";

const NAME = "shop-zookeeper";
const HEADLESS = `${NAME}-headless`;
const ORDINALS = [0, 1, 2];
const USER_ID = 1001;
const MIN_SERVER_ID = 10;
const JAAS = 'Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_bob="secret"; };\n';
/** How long the writers continue after a move. */
const TRAILING_MS = 5000;
/**
 * Cluster DNS can return the address of a replaced pod for 30 seconds, so the page tells operators to wait that long
 * before a command that queries the members by name. Repeating the command instead could hide other failures.
 */
const DNS_CACHE_MS = 30_000;

const VALUES = {
  fullnameOverride: NAME,
  servers: 3,
  adoptServers: 3,
  bitnami: { enabled: true, minServerId: MIN_SERVER_ID },
  podSecurityContext: { runAsUser: USER_ID, runAsGroup: USER_ID, fsGroup: USER_ID },
  storage: { size: "5Gi", log: { enabled: true, size: "5Gi" } },
  secretName: "jaas",
  settings: { "java.security.auth.login.config": "/secrets/jaas.conf" },
  minReadySeconds: 0,
};

/** Values that must stop the pods before they change a file, and what they then log. */
const MISTAKES: readonly (readonly [object, RegExp])[] = [
  [{ bitnami: { enabled: false } }, /unexpected place.*bitnami\.md/],
  [{ bitnami: { enabled: true } }, /bitnami\.minServerId=10/],
  [{ storage: { size: "5Gi" } }, /no transaction log/],
  [{ fullnameOverride: "shop" }, /data-shop-0 is empty/],
];

export const bitnami: Scenario = {
  name: "bitnami",
  isMeasured: false,
  async run(testbed) {
    const { namespace, agent } = testbed;
    const release = new Release(namespace, agent, NAME);
    // With Helm 4.2, `uninstall --wait` can fail at once while the StatefulSet is still terminating.
    const uninstall = async (name = NAME) => {
      await namespace.run("helm", ["uninstall", NAME, "--cascade=foreground"]);
      await namespace.kubectl("wait", `statefulset/${name}`, "--for=delete", "--timeout=5m");
    };
    await namespace.kubectl("create", "secret", "generic", "jaas", `--from-literal=jaas.conf=${JAAS}`);
    await startApache(testbed, MIN_SERVER_ID);
    await shell(testbed, "create", "/private", "data of bob", "sasl:bob:cdrwa");
    await assert.rejects(release.upgrade(VALUES), /belongs to another chart/);

    await stopApache(testbed);
    const before = await checksums(testbed);
    await assert.rejects(release.upgrade({ ...VALUES, servers: 1, adoptServers: 1 }), /data-shop-zookeeper-1 exists/);
    for (const [mistake, message] of MISTAKES) {
      testbed.progress(`Install with ${JSON.stringify(mistake)}`);
      const values = { ...VALUES, ...mistake };
      await release.upgrade(values, { wait: false, flags: ["--no-hooks"] });
      // Pod 0 finds all volumes empty only after the other pods have looked at theirs.
      for (const ordinal of values.fullnameOverride === NAME ? ORDINALS : [0]) {
        await release.waitForPrepareLog(`${values.fullnameOverride}-${ordinal}`, message);
      }
      await uninstall(values.fullnameOverride);
    }
    assert.equal(await checksums(testbed), before);
    testbed.report("With wrong values, the pods refused to start, and changed no file.");

    await startApache(testbed, MIN_SERVER_ID);
    await moveUnderLoad(testbed, "to Vivarium", async () => {
      await stopApache(testbed);
      await release.upgrade(VALUES);
    });
    await release.waitForAgreement(3);
    await sleep(DNS_CACHE_MS);
    await vivarium(testbed, "doctor", `${NAME}:${CLIENT_PORT}`);

    testbed.progress("Replace a volume, and remove adoptServers");
    await release.upgrade({ adoptServers: 0 });
    await namespace.kubectl("delete", "pvc", `data-log-${NAME}-2`, "--wait=false");
    await release.deleteVolume(`${NAME}-2`);
    await release.waitForPods(3);
    await release.waitForAgreement(3);

    await sleep(DNS_CACHE_MS);
    for (const ordinal of ORDINALS) {
      const check = ["vivarium", "migrate", "/data/conf/zoo.cfg", "--back", "--check", "--ignore=settings"];
      await namespace.kubectl("exec", `${NAME}-${ordinal}`, "--", ...check);
    }
    await moveUnderLoad(testbed, "back", async () => {
      await uninstall();
      await startApache(testbed, 1);
    });
  },
};

async function moveUnderLoad(testbed: Testbed, direction: string, move: () => Promise<void>): Promise<void> {
  const { agent } = testbed;
  const service = `${NAME}:${CLIENT_PORT}`;
  const parent = `/writes/${direction.replace(" ", "-")}`;
  testbed.progress(`Move ${direction}`);
  await agent.call("startWriters", { service, tls: undefined, parent });
  await move();
  assert.match(await shell(testbed, "get", "/private"), /data of bob/);
  const movedWrites = (await agent.call("readTree", service, parent)).length;
  await sleep(TRAILING_MS);
  const history = await agent.call("stopWriters");
  const znodes = await agent.call("readTree", service, parent);
  assert.ok(znodes.length > movedWrites, "the clients write again");
  assertNoProblems([...checkSingleLeader(history), ...checkDurability(history, znodes)]);
  const pause = seconds(longestPauseMs(history, history.serviceWriters));
  const sessions = `${history.expiredSessions} of ${history.serviceWriters.length} sessions expired`;
  testbed.report(`The move ${direction} paused writes for ${pause} and lost none; ${sessions}.`);
}

/** Runs a command as the SASL user. */
function vivarium({ namespace }: Testbed, command: string, ...args: string[]): Promise<string> {
  const program = ["env", "VIVARIUM_PASSWORD=secret", "vivarium", command, "--user=bob"];
  return namespace.kubectl("exec", "client", "--", ...program, ...args);
}

/** Runs a shell command on a pod's name under the headless Service. */
function shell(testbed: Testbed, ...command: string[]): Promise<string> {
  const server = `${NAME}-0.${HEADLESS}:${CLIENT_PORT}`;
  return vivarium(testbed, "shell", "--waitforconnection", "--timeout=90000", server, ...command);
}

/** Lists the checksum of every file on the volumes of the stopped ensemble. */
async function checksums({ namespace }: Testbed): Promise<string> {
  const claims = ORDINALS.flatMap((ordinal) => [`data-${NAME}-${ordinal}`, `data-log-${NAME}-${ordinal}`]);
  const container = {
    name: "list",
    image: namespace.environment.image,
    command: ["sh", "-c", "find /volumes -type f | sort | xargs cksum"],
    volumeMounts: claims.map((name) => ({ name, mountPath: `/volumes/${name}` })),
  };
  const volumes = claims.map((name) => ({ name, persistentVolumeClaim: { claimName: name } }));
  const spec = { restartPolicy: "Never", containers: [container], volumes };
  await namespace.apply({ apiVersion: "v1", kind: "Pod", metadata: { name: "list" }, spec });
  await namespace.kubectl("wait", "pod/list", "--for=jsonpath={.status.phase}=Succeeded", "--timeout=120s");
  const list = await namespace.kubectl("logs", "list");
  await namespace.kubectl("delete", "pod", "list");
  assert.match(list, /data\/version-2\/snapshot/);
  return list;
}

async function stopApache({ namespace }: Testbed): Promise<void> {
  await namespace.kubectl("delete", "statefulsets,services", "--selector=app=apache", "--cascade=foreground");
}

async function startApache({ namespace }: Testbed, firstId: number): Promise<void> {
  const labels = { app: "apache" };
  const host = (ordinal: number) => `${NAME}-${ordinal}.${HEADLESS}.${namespace.name}.svc.cluster.local`;
  const config = [
    "dataDir=/volume/data",
    "dataLogDir=/log",
    `clientPort=${CLIENT_PORT}`,
    "initLimit=10",
    "syncLimit=5",
    "tickTime=2000",
    "admin.enableServer=false",
    "quorumListenOnAllIPs=true",
    "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
    "fips-mode=false",
    ...ORDINALS.map((ordinal) => `server.${firstId + ordinal}=${host(ordinal)}:2888:3888;${CLIENT_PORT}`),
  ];
  // As under Bitnami's chart, only an empty directory gets an ID.
  const script = `mkdir -p /volume/data
    test -n "$(ls /volume/data)" || expr "$(hostname | sed 's/.*-//')" + ${firstId} >/volume/data/myid
    echo "$CONFIG" >/tmp/zoo.cfg
    exec java -Xmx256m -Djava.security.auth.login.config=/secrets/jaas.conf -cp "$(echo /apache-zookeeper-*/lib)/*" \\
      org.apache.zookeeper.server.quorum.QuorumPeerMain /tmp/zoo.cfg`;
  const container = {
    name: "zookeeper",
    image: namespace.environment.apacheImage,
    command: ["sh", "-ec", script],
    env: [{ name: "CONFIG", value: config.join("\n") }],
    readinessProbe: { tcpSocket: { port: CLIENT_PORT }, periodSeconds: 1 },
    volumeMounts: [
      { name: "data", mountPath: "/volume" },
      { name: "data-log", mountPath: "/log" },
      { name: "jaas", mountPath: "/secrets" },
    ],
  };
  const service = (name: string, spec: object) => ({
    apiVersion: "v1",
    kind: "Service",
    metadata: { name, labels },
    spec: { selector: labels, ports: [{ port: CLIENT_PORT }], ...spec },
  });
  await namespace.apply(service(NAME, {}), service(HEADLESS, { clusterIP: "None", publishNotReadyAddresses: true }), {
    apiVersion: "apps/v1",
    kind: "StatefulSet",
    metadata: { name: NAME, labels },
    spec: {
      serviceName: HEADLESS,
      replicas: ORDINALS.length,
      podManagementPolicy: "Parallel",
      selector: { matchLabels: labels },
      template: {
        metadata: { labels },
        spec: {
          securityContext: { runAsUser: USER_ID, fsGroup: USER_ID },
          containers: [container],
          volumes: [{ name: "jaas", secret: { secretName: "jaas" } }],
        },
      },
      volumeClaimTemplates: ["data", "data-log"].map((name) => ({
        metadata: { name },
        spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "5Gi" } } },
      })),
    },
  });
  await namespace.kubectl("rollout", "status", `statefulset/${NAME}`, "--timeout=180s");
}
