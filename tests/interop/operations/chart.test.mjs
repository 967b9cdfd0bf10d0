// Static checks of the Helm chart. `npm run test:kubernetes` runs it on a cluster.

import assert from "node:assert/strict";
import { once } from "node:events";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { basename, dirname, join } from "node:path";
import { test } from "node:test";
import { parse } from "yaml";
import { parseCommandLine } from "../../../packages/cli/src/command-line.ts";
import { createProgram } from "../../../packages/cli/src/definitions/program.ts";
import { commands as shellCommands } from "../../../packages/cli/src/shell/index.ts";
import { readInvocation } from "../../../packages/cli/src/shell/invocation.ts";
import { FakeTerminal } from "../../../packages/cli/src/testing/fake-terminal.ts";
import { allSettings, parseConfig, parseProperties } from "../../../packages/server/src/config/index.ts";
import { issue, pemOf } from "../../../packages/server/src/tls/testing/certificates.ts";
import { must, run } from "../lib/src/command.ts";
import { repoDir } from "../lib/src/paths.ts";
import { pipProgram } from "../lib/src/python.ts";
import { includeSlow, temporaryDir } from "../lib/src/suite.ts";
import { admits, chartDir, containersOf, needHelm, podOf, selects, template } from "./helm.mjs";

const helm = await needHelm();

async function render(values, options) {
  const release = await template(helm, values, options);
  assert.equal(release.error, undefined);
  return release;
}

const app = (name) => ({ metadata: { labels: { app: name } } });
const peer = (name) => [{ podSelector: { matchLabels: { app: name } } }];
const zooCfg = (release) => release.get("ConfigMap", "zk").data["zoo.cfg"];
const settingsOf = (release) =>
  Object.fromEntries(parseProperties(zooCfg(release)).map(({ key, value }) => [key, value]));
const voterOf = (release) => podOf(release.get("StatefulSet", "zk"));
const consoleOf = (release) => podOf(release.get("Deployment", "zk-console"));
const workloadsOf = (release) => release.resources.filter(podOf);

/** Parses a container's command with its environment variables, without running it. */
function assertParses(command, env) {
  if (command[1] === "shell") {
    readInvocation(
      command.slice(2),
      shellCommands.filter(({ name }) => name === "sync"),
    );
    return;
  }
  const variables = env.filter(({ name }) => name.startsWith("VIVARIUM_"));
  for (const { name, value = "from-the-kubelet" } of variables) process.env[name] = value;
  try {
    const terminal = Object.assign(new FakeTerminal(), { print: assert.fail, printError: assert.fail });
    parseCommandLine(
      createProgram({ version: "0", workloads: [], startServer: () => assert.fail("parsing started a server") }),
      command.slice(1),
      terminal,
    );
  } finally {
    for (const { name } of variables) delete process.env[name];
  }
}

/** Enables every option that can be combined with the others. */
const everything = {
  servers: 5,
  observers: 2,
  storage: { size: 10737418240, className: "fast", log: { enabled: true } },
  settings: { secureClientPort: 3281, "admin.serverPort": 9090, "metricsProvider.httpPort": 9141 },
  secretSettings: ["passwords"],
  secretName: "jaas",
  tls: {
    client: { secretName: "server", only: true, jobSecretName: "job", consoleSecretName: "console" },
    quorum: { secretName: "quorum" },
  },
  networkPolicy: Object.fromEntries(
    ["clients", "metrics", "admin", "console", "quorum"].map((name) => [`${name}From`, peer(name)]),
  ),
  metrics: { serviceMonitor: { enabled: true }, prometheusRule: { enabled: true, maxBackupAgeSeconds: 7200 } },
  console: { enabled: true, expose: true },
  backup: { enabled: true, url: "s3://bucket/new", keySecretName: "key", keep: 1000000 },
  restore: { from: "s3://bucket/old", at: "0x100000abc", backup: "first", keySecretName: "key" },
  s3: { secretName: "s3", endpoint: "https://s3.example.com", region: "eu-west-1", caSecretName: "s3-ca" },
  jobs: { timeoutSeconds: 3600, loginArgs: ["--user", "admin", "--password-file", "/secrets/admin"] },
  serviceAccount: { annotations: { "example.com/role": "backup" } },
  podAntiAffinity: "hard",
  zoneSpread: "hard",
  affinity: { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [] } },
  priorityClassName: "critical",
  imagePullSecrets: [{ name: "registry" }],
  podSecurityContext: { runAsUser: 1000680000, runAsGroup: null, fsGroup: null },
  terminationGracePeriodSeconds: 1000000,
  extraArgs: ["--log-format", "json"],
  extraEnv: [{ name: "TZ", value: "UTC" }],
  extraVolumes: [{ name: "extra", emptyDir: {} }],
  extraVolumeMounts: [{ name: "extra", mountPath: "/extra" }],
  initContainers: [{ name: "before", image: "busybox" }],
  sidecars: [{ name: "beside", image: "busybox" }],
  podLabels: { team: "a", "app.kubernetes.io/component": "other" },
  podAnnotations: { note: "b" },
  commonLabels: { owner: "c", "app.kubernetes.io/name": "other" },
  commonAnnotations: { note: "d" },
};

const releases = {
  defaults: await render({}),
  everything: await render(everything),
  volumes: await render({
    servers: 1,
    adoptServers: 1,
    auth: { existingSecret: "mine" },
    settings: { clientPort: 3181, "admin.serverPort": 9090 },
    console: { enabled: true },
    backup: { enabled: true, existingClaim: "backups" },
    restore: { from: "old", existingClaim: "backups" },
    podAntiAffinity: "none",
    zoneSpread: "none",
  }),
};

test("observers get the restore values, but not the keys for the backups", () => {
  const [prepare] = podOf(releases.everything.get("StatefulSet", "zk-observer")).spec.initContainers.slice(-1);
  assert.deepEqual(
    prepare.command.filter((argument) => argument.startsWith("--restore")),
    ["--restore-from=s3://bucket/old", "--restore-at=0x100000abc", "--restore-backup=first"],
  );
  assert.equal(prepare.envFrom, undefined);
});

test("helm lint passes", async () => {
  await must(helm, ["lint", "--strict", chartDir]);
});

for (const [name, release] of Object.entries(releases)) {
  test(`${name}: the server accepts zoo.cfg, and listens on the ports of the pod and the Services`, () => {
    const { config, warnings } = parseConfig({
      text: `${zooCfg(release)}dataDir=/data\nstandaloneEnabled=false\nserver.1=zk-0:2888:3888\n`,
      myid: { file: "myid", text: "1" },
    });
    assert.deepEqual(warnings, []);
    assert.equal(config.reconfigEnabled, false, "prepare sets it, and refuses it in the ConfigMap");
    const settings = settingsOf(release);
    const [server] = voterOf(release).spec.containers;
    const portOf = (portName) => server.ports.find((port) => port.name === portName)?.containerPort;
    for (const probe of [server.startupProbe, server.livenessProbe, server.readinessProbe])
      assert.equal(portOf(probe.httpGet.port), Number(settings["admin.serverPort"]));
    assert.equal(portOf("metrics"), Number(settings["metricsProvider.httpPort"]));
    const clientPorts = [settings.clientPort, settings.secureClientPort].filter(Boolean).map(Number);
    assert.deepEqual(
      release.get("Service", "zk").spec.ports.map(({ port, targetPort }) => [port, portOf(targetPort)]),
      clientPorts.map((port) => [port, port]),
    );
    for (const member of release.get("Service", "zk-members").spec.ports)
      assert.equal(member.port, portOf(member.name));
  });

  test(`${name}: the command line parser accepts every command, and every file is mounted`, () => {
    for (const pod of workloadsOf(release).map(podOf)) {
      for (const { command, env = [], volumeMounts = [] } of containersOf(pod)) {
        if (command === undefined) continue;
        assertParses(command, env);
        const text = [...command, command[2] === "start" ? zooCfg(release) : ""].join("\n");
        for (const [path] of text.matchAll(/(?<=^|=)\/.+/gm)) {
          const isMounted = volumeMounts.some(({ mountPath }) => path.startsWith(`${mountPath}/`));
          assert.ok(isMounted, `${path} is not mounted for ${command.join(" ")}`);
        }
        for (const mount of volumeMounts.filter(({ name: volume }) => !volume.startsWith("data")))
          assert.equal(pod.spec.volumes.filter((volume) => volume.name === mount.name).length, 1, mount.name);
      }
    }
  });

  test(`${name}: Services and disruption budgets select servers, but neither a Job nor the console`, () => {
    for (const workload of workloadsOf(release)) {
      const pod = podOf(workload);
      const isServer = workload.kind === "StatefulSet";
      for (const { metadata, spec } of release.resources.filter(({ kind }) => kind === "Service")) {
        const isExpected = metadata.name === "zk-console" ? workload.kind === "Deployment" : isServer;
        assert.equal(selects(spec.selector, pod), isExpected, workload.metadata.name);
      }
      const owners = release.resources.filter(
        ({ kind, spec }) => /StatefulSet|PodDisruptionBudget/.test(kind) && selects(spec.selector.matchLabels, pod),
      );
      assert.deepEqual(
        owners.map((owner) => owner.metadata.name),
        isServer ? [workload.metadata.name, workload.metadata.name] : [],
      );
    }
  });

  test(`${name}: the NetworkPolicy admits each Job and the console to the ports that they use, and not to the quorum`, () => {
    const policy = release.get("NetworkPolicy", "zk");
    assert.ok(selects(policy.spec.podSelector.matchLabels, voterOf(release)));
    for (const workload of workloadsOf(release).filter(({ kind }) => kind !== "StatefulSet")) {
      const pod = podOf(workload);
      const pattern = workload.kind === "Deployment" ? /local:(\d+)/g : /(?:--port=|local:)(\d+)/g;
      const ports = [...pod.spec.containers[0].command.join(" ").matchAll(pattern)].map(([, port]) => Number(port));
      assert.ok(ports.length > 0 && ports.every((port) => admits(policy, pod, port)), workload.metadata.name);
      assert.ok(!admits(policy, pod, 2888) && !admits(policy, pod, 3888), workload.metadata.name);
    }
  });

  test(`${name}: only prepare and the scaling Jobs get an API token, for named resources`, () => {
    for (const pod of workloadsOf(release).map(podOf)) {
      assert.equal(pod.spec.automountServiceAccountToken, false);
      for (const container of containersOf(pod)) {
        const hasToken = (container.volumeMounts ?? []).some((mount) => mount.name === "api-access");
        assert.equal(hasToken, ["prepare", "scale"].includes(container.name), container.name);
      }
    }
    for (const rule of release.resources.flatMap((resource) => resource.rules ?? [])) {
      assert.match(rule.resourceNames.join(), /^(zk-state|zk-auth|zk-quorum-auth|zk,zk-observer)$/);
      assert.deepEqual(rule.verbs, rule.resources[0] === "statefulsets" ? ["get"] : ["get", "patch"]);
    }
  });

  test(`${name}: the pre-upgrade Job needs nothing that the release creates after it`, () => {
    const job = release.get("Job", "zk-pre-scale");
    const { serviceAccountName, volumes, containers } = podOf(job).spec;
    for (const kind of ["ServiceAccount", "Role", "RoleBinding"]) {
      const { annotations } = release.get(kind, serviceAccountName).metadata;
      assert.equal(annotations["helm.sh/hook"], "pre-upgrade,pre-rollback");
      assert.equal(annotations["helm.sh/hook-weight"], "-1");
    }
    assert.equal(job.metadata.annotations["helm.sh/hook"], "pre-upgrade,pre-rollback");
    const secrets = [...volumes.map(({ secret }) => secret), containers[0].env.find((env) => env.valueFrom)];
    for (const secret of secrets.filter(Boolean)) assert.ok((secret.valueFrom?.secretKeyRef ?? secret).optional);
  });

  test(`${name}: no number is in exponent notation`, () => assert.doesNotMatch(release.text, /\de\+\d/));
}

test("the NetworkPolicy opens each port only to its peers", () => {
  const ports = [2181, 2888, 3181, 3281, 3888, 7000, 8080, 9090, 9141, 9998];
  for (const [release, pod, expected] of [
    [releases.defaults, app("other"), [2181, 7000]],
    [releases.defaults, voterOf(releases.defaults), ports],
    [releases.volumes, app("other"), [3181, 7000]],
    [releases.everything, app("other"), []],
    [releases.everything, app("clients"), [3281]],
    [releases.everything, app("metrics"), [9141]],
    [releases.everything, app("admin"), [9090]],
    [releases.everything, app("console"), []],
    [releases.everything, app("quorum"), [2888, 3888]],
  ]) {
    const open = ports.filter((port) => admits(release.get("NetworkPolicy", "zk"), pod, port));
    assert.deepEqual(open, expected, JSON.stringify(pod.metadata.labels));
  }
});

test("rendering is repeatable, and leaves the cluster ID and the password to the pods", async () => {
  assert.equal((await render({}, { args: ["--is-upgrade"] })).text, releases.defaults.text);
  assert.equal(releases.defaults.get("ConfigMap", "zk-state").data, undefined);
  assert.deepEqual(Object.keys(releases.defaults.get("Secret", "zk-auth")), ["apiVersion", "kind", "metadata", "type"]);
  assert.equal(releases.volumes.get("Secret", "zk-auth"), undefined);
  assert.equal(settingsOf(releases.defaults)["session.generateSecret"], "true");
});

test("the pods may generate the quorum's password, also if the superuser's is given", () => {
  for (const release of [releases.defaults, releases.volumes]) {
    assert.equal(release.get("Secret", "zk-quorum-auth").data, undefined);
    const { env } = voterOf(release).spec.initContainers.find(({ name }) => name === "prepare");
    assert.equal(env.find(({ name }) => name === "VIVARIUM_QUORUM_SECRET").value, "zk-quorum-auth");
    const rule = release.get("Role", "zk").rules.find(({ resourceNames }) => resourceNames.includes("zk-quorum-auth"));
    assert.deepEqual([rule.resources, rule.verbs], [["secrets"], ["get", "patch"]]);
  }
});

test("scaling, maintenance and backups leave the pod templates unchanged", async () => {
  const changes = { servers: 3, observers: 7, maintenance: { pods: ["zk-1"] }, backup: { enabled: false } };
  const changed = await render({ ...everything, ...changes });
  for (const name of ["zk", "zk-observer"]) {
    const [before, after] = [releases.everything, changed].map((release) => podOf(release.get("StatefulSet", name)));
    assert.equal(JSON.stringify(after), JSON.stringify(before));
  }
  assert.deepEqual(consoleOf(changed), consoleOf(releases.everything));
  assert.equal(changed.get("ConfigMap", "zk").data.maintenance, "zk-1");
  assert.equal(changed.get("Job", "zk-post-scale"), undefined);
  const withObserver = await render({ servers: 1, observers: 1 });
  assert.equal(JSON.stringify(voterOf(withObserver)), JSON.stringify(voterOf(releases.defaults)));
});

test("settings reach the server as they were written, and restart the pods", async () => {
  /** @type {[name: string, value: unknown, expected: string][]} */
  const cases = [
    ["jute.maxbuffer", 4194304, "4194304"],
    ["memoryLimit", 8589934592, "8589934592"],
    ["otlp.sampleRate", 0.00001, "0.00001"],
    ["maxClientCnxns", 0, "0"],
    ["audit.enable", true, "true"],
    ["forceSync", false, "no"],
    ["http.allowedHosts", ["a.example", "b.example"], "a.example,b.example"],
    ["ssl.x509.clientCertIdSanMatchRegex", "^\\w+\\.example$", "^\\w+\\.example$"],
    ["security.auth_to_local", "DEFAULT\ndataDir=/tmp\n", "DEFAULT\ndataDir=/tmp"],
    ["4lw.commands.whitelist", "ruok, stat", "ruok,stat,srvr,conf,mntr"],
    ["ssl.keyStore.passwordPath", "/secrets/password", "/secrets/password"],
    ["session.generateSecret", false, "false"],
    ["reconfigEnabled", true, undefined],
    ["admin.snapshot.enabled", null, undefined],
    ["snapCount", null, undefined],
  ];
  const settings = Object.fromEntries(cases.map(([name, value]) => [name, value]));
  const args = ["--set=settings.autopurge.purgeInterval=12,settings.zookeeper.tickTime=1000"];
  const release = await render({ settings }, { args });
  const actual = settingsOf(release);
  for (const [name, , expected] of cases) assert.equal(actual[name], expected, name);
  assert.deepEqual([actual["autopurge.purgeInterval"], actual.tickTime], ["12", "1000"]);
  assert.notDeepEqual(voterOf(release).metadata.annotations, voterOf(releases.defaults).metadata.annotations);
});

test("fastFailover is on unless the values turn it off", async () => {
  assert.equal(settingsOf(releases.defaults).fastFailover, "true");
  assert.equal(settingsOf(await render({ settings: { fastFailover: false } })).fastFailover, "false");
});

test("the console is a Deployment that only its own peers reach, and no server runs a gateway", () => {
  assert.equal(releases.defaults.get("Deployment", "zk-console"), undefined);
  for (const release of Object.values(releases)) assert.doesNotMatch(zooCfg(release), /^gateway\./m);
  assert.equal(releases.volumes.get("Service", "zk-console"), undefined);
  assert.equal(releases.volumes.get("NetworkPolicy", "zk-console").spec.ingress, undefined);
  const policy = releases.everything.get("NetworkPolicy", "zk-console");
  const pods = [consoleOf(releases.everything), voterOf(releases.everything)];
  assert.deepEqual(
    pods.map((pod) => selects(policy.spec.podSelector.matchLabels, pod)),
    [true, false],
  );
  assert.deepEqual([admits(policy, app("console"), 9998), admits(policy, app("clients"), 9998)], [true, false]);
});

test("the console allows no four-letter word that lists paths", () => {
  assert.ok(releases.everything.get("Deployment", "zk-console"));
  assert.doesNotMatch(settingsOf(releases.everything)["4lw.commands.whitelist"], /dump|wchc|wchp|\*/);
});

test("the console gets no key, password or token of the servers and the Jobs", () => {
  const { metadata, spec } = consoleOf(releases.everything);
  assert.deepEqual(
    spec.volumes.map(({ secret }) => [secret.secretName, secret.items?.map(({ key }) => key)]),
    [
      ["console", undefined],
      ["quorum", ["ca.crt"]],
    ],
  );
  assert.doesNotMatch(JSON.stringify(spec), /secretKeyRef|envFrom|--user|"TZ"/);
  assert.deepEqual([metadata.labels.team, metadata.annotations], [undefined, undefined]);
  assert.equal(releases.everything.get("ServiceAccount", spec.serviceAccountName).metadata.annotations.note, "d");
  assert.deepEqual(spec.affinity, everything.affinity);
  const bound = releases.everything.resources.flatMap(({ subjects = [] }) => subjects.map(({ name }) => name));
  assert.ok(!bound.includes(spec.serviceAccountName));
});

const consoleTls = (clientAuth) => ({ client: { secretName: "server", consoleSecretName: "console", clientAuth } });
for (const [values, expected] of [
  [{}, "127.0.0.1 http 2181"],
  [{ expose: true }, "0.0.0.0 http 2181"],
  [{ tls: consoleTls("need") }, "127.0.0.1 http 2281 certificate checked"],
  [{ tls: consoleTls("want") }, "127.0.0.1 http 2281"],
  [{ tls: consoleTls("want"), settings: { "ssl.clientAuth": "need" } }, "127.0.0.1 http 2281 certificate checked"],
  [{ tls: consoleTls("need"), expose: true }, "0.0.0.0 https 2281 certificate checked"],
  [{ tls: consoleTls("none"), expose: true }, "0.0.0.0 https 2281 checked"],
  [{ tls: consoleTls("none"), expose: true, settings: { "gateway.https": false } }, "0.0.0.0 http 2281"],
]) {
  test(`the console with ${JSON.stringify(values)}: ${expected}`, async () => {
    const { expose, ...others } = /** @type {Record<string, unknown>} */ (values);
    const release = await render({ ...others, console: { enabled: true, expose }, networkPolicy: { enabled: false } });
    const { initContainers, containers, volumes = [] } = consoleOf(release).spec;
    const [{ command, livenessProbe }] = containers;
    const option = (name) => command.find((text) => text.startsWith(`--${name}=`))?.slice(name.length + 3);
    const scheme = option("set=gateway.https") === "true" ? "https" : "http";
    const facts = [option("host"), scheme, option("server").split(":")[1]];
    assert.equal(
      [...facts, option("cert") && "certificate", initContainers && "checked"].filter(Boolean).join(" "),
      expected,
    );
    assert.equal(livenessProbe.exec.command.at(-1), `${scheme}://127.0.0.1:9998/console/`);
    if (!initContainers)
      assert.ok(
        volumes.every(({ secret }) => secret.items),
        "a key that is not checked is mounted",
      );
  });
}

test("the console gets the settings for a gateway, which restart no server", async () => {
  const shared = {
    "jute.maxbuffer": 4194304,
    "http.allowedHosts": "zk.example.com",
    "ssl.crl": true,
    "ssl.crl.location": "/secrets/crl.pem",
  };
  const settings = { ...shared, "gateway.trustedProxies": "10.0.0.0/8" };
  const [before, release] = await Promise.all([shared, settings].map((it) => render({ ...everything, settings: it })));
  const overrides = consoleOf(release).spec.containers[0].command.flatMap((text) => {
    const [, name, value] = /^--set=([^=]+)=(.*)/.exec(text) ?? [];
    return name === undefined ? [] : [{ name, value }];
  });
  assert.deepEqual(parseConfig({ overrides }).warnings, []);
  const actual = Object.fromEntries(overrides.map(({ name, value }) => [name, value]));
  assert.deepEqual(
    Object.keys(settings).map((name) => actual[name]),
    ["4194304", "zk.example.com", "true", "/tls/console/ca.crl", "10.0.0.0/8"],
  );
  assert.deepEqual(voterOf(release), voterOf(before));
});

test("the console has a memory limit", () => {
  assert.equal(consoleOf(releases.volumes).spec.containers[0].resources.limits.memory, "512Mi");
});

const clientCa = issue("client-ca", { isCa: true });
const quorumCa = issue("quorum-ca", { isCa: true });
const belowQuorumCa = issue("intermediate", { isCa: true, issuer: quorumCa });
const superuserBySan = { "ssl.x509.clientCertIdType": "SAN", "ssl.x509.clientCertIdSanMatchType": 2 };
for (const { title, chain, ca = [clientCa], settings = {}, error } of [
  { title: "its own certificate", chain: [issue("zk-console", { issuer: clientCa, hosts: ["zk-console"] })] },
  { title: "a CA bundle with the quorum's CA", chain: [issue("a", { issuer: clientCa })], ca: [clientCa, quorumCa] },
  {
    title: "a copy of the servers' certificate",
    chain: [issue("zk", { issuer: clientCa, hosts: ["*.zk-members.prod.svc.cluster.local"] })],
    error: /is valid for the server zk-0\./,
  },
  { title: "the quorum's CA", chain: [issue("a", { issuer: quorumCa })], error: /trusted on the quorum ports/ },
  {
    title: "an intermediate of the quorum's CA in its chain",
    chain: [issue("a", { issuer: belowQuorumCa }), belowQuorumCa],
    error: /trusted on the quorum ports/,
  },
  {
    title: "an intermediate of the quorum's CA as the client CA",
    chain: [issue("a", { issuer: belowQuorumCa })],
    ca: [belowQuorumCa],
    error: /trusted on the quorum ports/,
  },
  { title: "the superuser's subject", chain: [issue("admin", { issuer: clientCa })], error: /superuser, CN=admin/ },
  {
    title: "the superuser's alternative name",
    chain: [issue("a", { issuer: clientCa, hosts: ["root"] })],
    settings: { ...superuserBySan, "X509AuthenticationProvider.superUser": "root" },
    error: /superuser, root/,
  },
]) {
  test(`the console ${error ? "does not start" : "starts"} with ${title}`, async () => {
    const values = { ...everything, settings: { "X509AuthenticationProvider.superUser": "CN=admin", ...settings } };
    const [{ command, env }] = consoleOf(await render(values)).spec.initContainers;
    const root = temporaryDir();
    const files = { "console/tls.crt": chain, "console/ca.crt": ca, "quorum/ca.crt": [quorumCa] };
    for (const [file, certificates] of Object.entries(files)) {
      mkdirSync(dirname(join(root, file)), { recursive: true });
      writeFileSync(join(root, file), pemOf([], certificates));
    }
    const args = command.slice(1).map((text) => text.replace("=/tls/", `=${root}/`));
    const { code, stderr } = await run(process.execPath, [join(repoDir, "packages/cli/bin/vivarium.js"), ...args], {
      env: Object.fromEntries(env.map(({ name, value }) => [name, value])),
    });
    assert.match(stderr, error ?? /^$/);
    assert.equal(code, error ? 1 : 0);
  });
}

test("TLS-only mode has no plaintext client port, and backups use HTTPS without the quorum's key", () => {
  const settings = settingsOf(releases.everything);
  assert.deepEqual([settings.clientPort, settings.sslQuorum, settings["ssl.clientAuth"]], [undefined, "true", "need"]);
  assert.deepEqual([settings["client.certReload"], settings.sslQuorumReloadCertFiles], ["true", "true"]);
  const { containers, volumes } = podOf(releases.everything.get("CronJob", "zk-backup")).spec;
  assert.match(containers[0].command[2], /^(https:\/\/zk-\d\.zk-members\.prod\.svc\.cluster\.local:9090,?){5}$/);
  assert.deepEqual(volumes.find(({ name }) => name === "tls-quorum").secret.items, [{ key: "ca.crt", path: "ca.crt" }]);
});

test("a rolling update does not depend on the DNS cache, and waits for the Service", () => {
  const settings = settingsOf(releases.defaults);
  assert.deepEqual([settings.quorumUseSourceAddress, settings["admin.reachabilityTimeoutMs"]], ["true", "35000"]);
  assert.equal(releases.defaults.get("StatefulSet", "zk").spec.minReadySeconds, 35);
  assert.deepEqual(voterOf(releases.defaults).spec.containers[0].lifecycle.preStop.exec.command, ["sleep", "3"]);
});

test("a server may drain for the grace period that preStop leaves", async () => {
  assert.equal(settingsOf(releases.defaults).shutdownTimeoutMs, "55000");
  for (const [values, expected] of [
    [{ terminationGracePeriodSeconds: 3600, preStopSeconds: 10 }, "3588000"],
    [{ terminationGracePeriodSeconds: 4 }, "0"],
    [{ settings: { shutdownTimeoutMs: 20000 } }, "20000"],
  ]) {
    assert.equal(settingsOf(await render(values)).shutdownTimeoutMs, expected);
  }
});

test("the pod options reach the pod", () => {
  const { metadata, spec } = voterOf(releases.everything);
  assert.deepEqual([metadata.labels.team, metadata.labels.owner, metadata.annotations.note], ["a", "c", "b"]);
  assert.deepEqual(
    containersOf({ spec }).map(({ name }) => name),
    ["before", "prepare", "vivarium", "beside"],
  );
  assert.deepEqual(spec.containers[0].env.at(-1), everything.extraEnv[0]);
  assert.equal(spec.priorityClassName, "critical");
  assert.deepEqual([spec.securityContext.runAsUser, spec.securityContext.fsGroup], [1000680000, undefined]);
  assert.equal(spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution.length, 1);
  assert.equal(spec.topologySpreadConstraints[0].whenUnsatisfiable, "DoNotSchedule");
  const unconstrained = voterOf(releases.volumes).spec;
  assert.deepEqual([unconstrained.affinity, unconstrained.topologySpreadConstraints], [undefined, undefined]);
});

test("the PrometheusRule has every example alert, limited to the job of the ServiceMonitor", () => {
  const rulesOf = ({ groups }) => groups.flatMap(({ rules }) => rules);
  const examples = rulesOf(parse(readFileSync(join(repoDir, "examples", "monitoring", "alerts.yml"), "utf8")));
  const rules = rulesOf(releases.everything.get("PrometheusRule", "zk").spec);
  assert.deepEqual(
    rules.map(({ alert }) => alert),
    [...examples.map(({ alert }) => alert), "ZooKeeperVoterCountMismatch", "ZooKeeperBackupMissing"],
  );
  assert.match(rules.find(({ alert }) => alert === "ZooKeeperBackupStale").expr, /> 7200\b/);
  const { selector, endpoints } = releases.everything.get("ServiceMonitor", "zk").spec;
  const scope = `job="${endpoints[0].relabelings[0].replacement}",namespace="prod"`;
  for (const { expr } of rules) assert.ok(expr.includes(scope) && !expr.includes("job=~"), expr);
  const services = releases.everything.resources.filter(({ kind }) => kind === "Service");
  assert.deepEqual(
    services.filter((service) => selects(selector.matchLabels, service)).map(({ metadata }) => metadata.name),
    ["zk-members"],
  );
});

test("every release name gives distinct, valid resource names and string labels", async () => {
  const names = ["123", "1e3", "true", "no", "a.b", "a-b", "a".repeat(43), "a".repeat(53), `${"a".repeat(52)}b`];
  const prefixes = new Set();
  for (const release of names) {
    const { resources } = await render(everything, { release });
    prefixes.add(resources.find(({ kind }) => kind === "NetworkPolicy").metadata.name);
    for (const resource of resources) {
      const { name, labels } = resource.metadata;
      assert.match(name, /^[a-z]([-a-z0-9]*[a-z0-9])?$/);
      // The controllers append a suffix of 11 characters, and use the result as a label.
      assert.ok(name.length <= (/StatefulSet|CronJob/.test(resource.kind) ? 52 : 63), name);
      assert.equal(labels["app.kubernetes.io/instance"], release);
    }
    JSON.stringify(resources, (key, value) => {
      if (/^(name|value|app.kubernetes.io\/instance|\w+Name)$/.test(key)) assert.equal(typeof value, "string", key);
      return value;
    });
  }
  assert.equal(prefixes.size, names.length);
});

const passwordSettings = allSettings.filter(({ kind }) => kind.label === "password").map(({ name }) => name);
test("the server has password settings", () => assert.ok(passwordSettings.includes("ssl.keyStore.password")));

for (const [values, error] of [
  ...passwordSettings.map((name) => [{ settings: { [name]: "hunter2" } }, /list that Secret in secretSettings/]),
  [{ settings: { zookeeper: { ssl: { keyStore: { password: "hunter2" } } } } }, /secretSettings/],
  [{ settings: { "otlp.endpoint": "https://user:hunter2@otel" } }, /secretSettings/],
  [{ settings: { "DigestAuthenticationProvider.superDigest": "super:hunter2" } }, /auth\.existingSecret/],
  [{ settings: { "server.4": "zk4:2888:3888" } }, /the chart manages the membership/],
  [{ settings: { "zookeeper.dataLogDir": "/tmp" } }, /use the storage values/],
  [{ settings: { "a=b\ndataDir": "/tmp" } }, /is not a setting name/],
  [{ settings: { reconfigEnabled: false } }, /works only with true/],
  [{ settings: { "admin.serverPort": 0 } }, /the admin port is "0"/],
  [{ settings: { "admin.serverPort": 7000 } }, /are both 7000/],
  [{ settings: { sessionRequireClientSASLAuth: true } }, /set jobs\.loginArgs/],
  [{ terminationGracePeriodSeconds: 3 }, /must be above preStopSeconds/],
  [{ servers: 0 }, /servers/],
  [{ bitnami: { enabled: true }, adoptServers: 1 }, /old release's replicaCount/],
  [{ replicas: 5 }, /replicas/],
  [{ tls: { client: { only: true } } }, /set tls\.client\.secretName/],
  [{ tls: everything.tls, settings: { clientPort: 2181 } }, /opens a plaintext port/],
  [{ console: { enabled: true, expose: true } }, /networkPolicy\.consoleFrom/],
  [{ console: { enabled: true }, tls: { client: { secretName: "server" } } }, /needs a Secret of its own/],
  [{ console: { enabled: true }, settings: { "gateway.https": true } }, /needs a Secret of its own/],
  [{ console: { enabled: true }, settings: { "gateway.passAddresses": true } }, /only in a server's process/],
  [{ console: { enabled: true }, tls: { ...consoleTls("need"), quorum: { secretName: "server" } } }, /share a CA/],
  ...["server", "job", "quorum", "zk-auth", "zk-quorum-auth", "jaas", "passwords"].map((consoleSecretName) => [
    {
      console: { enabled: true },
      secretName: "jaas",
      secretSettings: ["passwords"],
      tls: { ...everything.tls, client: { ...everything.tls.client, consoleSecretName } },
    },
    /the console must not get the Secret/,
  ]),
  [{ backup: { enabled: true } }, /backup needs one destination/],
  [{ restore: { existingClaim: "backups" } }, /restore\.from is empty/],
  [{ restore: { from: "old" } }, /restore needs one source/],
  [{ maintenance: { pods: ["other-1"] } }, /is not a pod of this release/],
]) {
  test(`rendering fails for ${JSON.stringify(values)}`, async () => {
    const result = await template(helm, values);
    assert.match(result.error ?? "no error", /** @type {RegExp} */ (error));
    assert.doesNotMatch(result.error, /hunter2/);
  });
}

if (includeSlow) {
  test("the resources match the schemas of Kubernetes", async () => {
    const resources = Object.values(releases)
      .flatMap((release) => release.resources)
      .filter(({ apiVersion }) => !apiVersion.startsWith("monitoring.coreos.com/"));
    const file = join(temporaryDir(), "all.yaml");
    writeFileSync(file, resources.map((resource) => JSON.stringify(resource)).join("\n---\n"));
    const { stdout } = await must(await pipProgram("kubernetes-validate", "1.37.0"), ["--strict", file]);
    assert.equal(stdout.match(/passed for resource/g)?.length, resources.length, stdout);
  });
}

test("the Service and the NetworkPolicy follow the HTTP and HTTPS ports of the metrics", async () => {
  for (const [httpPort, expected] of [
    [7000, { "metrics-tls": 7443 }],
    [7443, { metrics: 7443 }],
    [-1, { "metrics-tls": 7443 }],
    [null, { "metrics-tls": 7443 }],
  ]) {
    const settings = { "metricsProvider.httpPort": httpPort, "metricsProvider.httpsPort": 7443 };
    const release = await render({ settings, networkPolicy: { enabled: true, metricsFrom: peer("prometheus") } });
    const ports = release.get("Service", "zk-members").spec.ports.filter(({ name }) => name.startsWith("metrics"));
    assert.deepEqual(Object.fromEntries(ports.map(({ name, port }) => [name, port])), expected);
    const { ingress } = release.get("NetworkPolicy", "zk").spec;
    const rule = ingress.find(({ from }) => from?.[0].podSelector.matchLabels.app === "prometheus");
    assert.deepEqual(
      rule.ports.map(({ port }) => port),
      Object.values(expected),
    );
  }
});

test("Bitnami's layout keeps that chart's names, and reused values need not mention it", async () => {
  const storage = { log: { enabled: true } };
  for (const [bitnami, service, logClaim, subPath] of [
    [{ enabled: true }, "zk-headless", "data-log", "data"],
    [null, "zk-members", "datalog", undefined],
  ]) {
    const release = await render({ bitnami, storage });
    const { spec } = release.get("StatefulSet", "zk");
    assert.deepEqual([spec.serviceName, spec.volumeClaimTemplates[1].metadata.name], [service, logClaim]);
    assert.equal(release.get("Service", service).spec.clusterIP, "None");
    for (const { volumeMounts, command, env } of containersOf(voterOf(release))) {
      assert.equal(volumeMounts.find(({ name }) => name === "data").subPath, subPath);
      assertParses(command, env);
    }
  }
});

/** Starts an API server that has only the given resources, and returns the options with which `lookup` reads it. */
async function clusterWith(t, resources) {
  const kindsOf = (groupVersion, ...kinds) => ({
    groupVersion,
    resources: kinds.map((kind) => ({ name: `${kind.toLowerCase()}s`, kind, namespaced: true })),
  });
  const responses = {
    "/version": { major: "1", minor: "33", gitVersion: "v1.33.0" },
    "/api": { versions: ["v1"] },
    "/apis": { groups: [] },
    "/api/v1": kindsOf("v1", "PersistentVolumeClaim", "ConfigMap"),
    "/apis/apps/v1": kindsOf("apps/v1", "StatefulSet"),
  };
  const server = createServer((request, response) => {
    const path = request.url?.split("?")[0] ?? "";
    const body = responses[path] ?? resources[basename(path)];
    response.writeHead(body === undefined ? 404 : 200, { "content-type": "application/json" });
    response.end(JSON.stringify(body ?? { apiVersion: "v1", kind: "Status", status: "Failure", reason: "NotFound" }));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const { port } = /** @type {import("node:net").AddressInfo} */ (server.address());
  // Helm would validate rendered resources with the server, so keep only the templates that render none.
  const chart = temporaryDir();
  cpSync(chartDir, chart, { recursive: true, filter: (path) => !/templates.(?!_|validate)/.test(path) });
  return { chart, args: ["--dry-run=server", `--kube-apiserver=http://127.0.0.1:${port}`] };
}

const statefulSetOf = (chart) => ({
  apiVersion: "apps/v1",
  kind: "StatefulSet",
  spec: {
    selector: { matchLabels: { "app.kubernetes.io/name": chart, "app.kubernetes.io/component": "any" } },
    serviceName: "zk-headless",
    volumeClaimTemplates: [{}],
  },
});

for (const { size, claims, chart, clusterId, error = /^$/ } of [
  { size: 3, claims: [0, 1, 2] },
  { size: 1, claims: [0, 1, 2], error: /adoptServers is 1, but PersistentVolumeClaim data-zk-1 exists/ },
  { size: 3, claims: [0, 1, 2, 3, 4], error: /data-zk-3 exists/ },
  { size: 3, claims: [0], error: /adoptServers is 3, but .*data-zk-1, data-zk-2/ },
  // The pods refuse to start an empty cluster, and `helm template` finds no claim either.
  { size: 3, claims: [] },
  { size: 3, claims: [0, 1, 3], chart: "vivarium", clusterId: "A" },
  // An upgrade that corrects an install without adoptServers.
  { size: 1, claims: [0, 1, 2], chart: "vivarium", error: /data-zk-1 exists.*remove adoptServers/ },
  { size: 3, claims: [0, 1, 2], chart: "zookeeper", error: /belongs to another chart/ },
]) {
  test(`adoptServers is compared with the cluster: ${JSON.stringify({ size, claims, chart, clusterId })}`, async (t) => {
    const claim = { apiVersion: "v1", kind: "PersistentVolumeClaim" };
    const resources = Object.fromEntries(claims.map((ordinal) => [`data-zk-${ordinal}`, claim]));
    const state = { apiVersion: "v1", kind: "ConfigMap", data: clusterId && { clusterId } };
    const options = await clusterWith(t, {
      ...resources,
      zk: chart && statefulSetOf(chart),
      "zk-state": chart && state,
    });
    const result = await template(helm, { bitnami: { enabled: true }, servers: size, adoptServers: size }, options);
    assert.match(result.error ?? "", error);
  });
}
