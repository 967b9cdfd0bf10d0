import assert from "node:assert/strict";
import type { HttpOptions } from "../agent/client-operations.ts";
import { issueCertificates, tlsSecret } from "../issue-certificates.ts";
import type { Scenario, Testbed } from "../testbed.ts";
import { waitFor } from "../wait-for.ts";

const EXPOSED = {
  console: { enabled: true, expose: true, mode: "write" },
  networkPolicy: { consoleFrom: [{ podSelector: { matchLabels: { app: "client" } } }] },
};

export const consoleWithoutTls: Scenario = {
  name: "console",
  isMeasured: false,
  async run(testbed) {
    const { release, namespace, agent } = testbed;
    await testbed.install(3, { console: { enabled: true } });
    const [hidden] = await namespace.consoles();
    await assert.rejects(agent.call("http", `http://${hidden?.ip}:9998/console/`, {}), /ECONNREFUSED|aborted/);

    await testbed.underLoad({ title: "Expose the console", voters: 3, run: () => release.upgrade(EXPOSED) });
    const browser = new Browser(testbed, "http", {});
    await checkConsole(testbed, browser);
    await killConsole(testbed, browser);

    await namespace.kubectl("scale", `statefulset/${release.name}`, "--replicas=1");
    await browser.waitForEnsemble("lastKnown: no answer,no answer,not serving");
    testbed.report("The console worked without TLS, also without a quorum, and killing it disturbed no server.");
  },
};

export const consoleWithTls: Scenario = {
  name: "console-tls",
  isMeasured: false,
  async run(testbed) {
    const { release, namespace } = testbed;
    const domain = `${namespace.name}.svc.cluster.local`;
    const pods = `*.${release.name}-members.${domain}`;
    const { ca, server, gateway, admin, visitor } = issueCertificates({
      server: [release.name, `${release.name}.${domain}`, pods],
      gateway: [`${release.name}-console`],
      admin: ["admin"],
      visitor: ["visitor"],
    });
    const quorum = issueCertificates({ member: [pods] });
    await namespace.apply(
      tlsSecret("server", ca, server),
      tlsSecret("quorum", quorum.ca, quorum.member),
      tlsSecret("console", ca, gateway),
    );
    await testbed.install(3, {
      ...EXPOSED,
      tls: { client: { secretName: "server", consoleSecretName: "console" }, quorum: { secretName: "quorum" } },
      settings: { "X509AuthenticationProvider.superUser": "CN=admin" },
    });
    const browser = new Browser(testbed, "https", { ca, ...visitor });
    await checkConsole(testbed, browser);
    await assert.rejects(new Browser(testbed, "https", { ca }).send("/console/"), "a certificate is required");
    await killConsole(testbed, browser);

    await namespace.apply(tlsSecret("console", ca, admin));
    await namespace.kubectl("delete", "pods", "--selector=app.kubernetes.io/component=console");
    const isRefused = async () => {
      const log = await namespace.kubectl("logs", `deployment/${release.name}-console`, "-c", "check").catch(String);
      return log.includes("identifies the superuser, CN=admin") || [`its log is: ${log}`];
    };
    await waitFor("the console to refuse the superuser's certificate", isRefused, { intervalMs: 2000 });
    testbed.report(
      "The console worked with mutual TLS, and killing it disturbed no server. It did not start with the superuser's certificate.",
    );
  },
};

/** Sends requests to the console's Service, with the headers of one of its pages. */
class Browser {
  readonly #testbed: Testbed;
  readonly #origin: string;
  readonly #tls: HttpOptions;

  constructor(testbed: Testbed, scheme: "http" | "https", tls: HttpOptions) {
    this.#testbed = testbed;
    this.#origin = `${scheme}://${testbed.release.name}-console:9998`;
    this.#tls = tls;
  }

  send(path: string, options: HttpOptions = {}): Promise<{ status: number; body: string }> {
    const headers = { origin: this.#origin, ...options.headers };
    return this.#testbed.agent.call("http", this.#origin + path, { ...this.#tls, ...options, headers });
  }

  async json(path: string, options: HttpOptions = {}) {
    const { status, body } = await this.send(path, options);
    assert.ok(status < 300, `${path}: ${status} ${body}`);
    return JSON.parse(body);
  }

  /** Waits until the Ensemble page shows this membership and these states, in alphabetical order. */
  waitForEnsemble(expected: string): Promise<void> {
    const check = async () => {
      const { membership, servers, problems } = await this.json("/v1/ensemble");
      const actual = `${membership}: ${servers.map(({ state }: { state: string }) => state).sort()}`;
      return actual === expected || [actual, ...problems];
    };
    return waitFor(`the console to show "${expected}"`, () => check().catch((error) => [String(error)]), {
      intervalMs: 1000,
    });
  }
}

const HEALTHY = "current: follower,follower,leader";

async function checkConsole(testbed: Testbed, browser: Browser): Promise<void> {
  testbed.progress("Use the console");
  await browser.waitForEnsemble(HEALTHY);
  assert.match((await browser.send("/console/")).body, /<script/);
  const { servers, problems } = await browser.json("/v1/ensemble/metrics");
  assert.deepEqual([servers.length, problems], [3, []]);

  const statusOf = async (path: string, options: HttpOptions) => (await browser.send(path, options)).status;
  const write = { method: "PUT", body: "data" };
  assert.equal(await statusOf("/v1/nodes/page", write), 201);
  assert.equal(await statusOf("/v1/nodes/page", { ...write, headers: { origin: "https://example.com" } }), 403);

  // Only the caller's own credentials give the superuser's rights.
  const auth = await testbed.release.superuser();
  const acl = JSON.stringify({ acl: [{ scheme: "ip", id: "192.0.2.1", perms: "cdrwa" }] });
  assert.equal(await statusOf("/v1/acl/page", { method: "PUT", body: acl }), 204);
  assert.deepEqual([await statusOf("/v1/nodes/page", {}), await statusOf("/v1/nodes/page", { auth })], [401, 200]);

  const { id } = await browser.json("/v1/sessions", { method: "POST", body: '{"timeoutMs":40000}' });
  const ephemeral = { ...write, headers: { "zookeeper-session": id } };
  assert.equal(await statusOf("/v1/nodes/owned?kind=ephemeral", ephemeral), 201);
  let session: string | undefined;
  await waitFor("the Clients page to list the session", async () => {
    session = (await browser.json("/v1/ensemble/clients?search=/owned")).clients[0]?.session;
    return session !== undefined;
  });
  const close = (options: HttpOptions) => statusOf(`/v1/ensemble/clients/${session}`, { method: "DELETE", ...options });
  assert.deepEqual([await close({}), await close({ auth })], [401, 204]);
}

async function killConsole(testbed: Testbed, browser: Browser): Promise<void> {
  const { release, namespace } = testbed;
  const epochs = async () => (await browser.json("/v1/ensemble")).servers.map(({ epoch }: { epoch: number }) => epoch);
  const before = await epochs();
  await testbed.underLoad({
    title: "Kill the console, and then delete its pod",
    voters: 3,
    run: async () => {
      const pod = (await namespace.consoles()).find(({ isTerminating }) => !isTerminating);
      assert.ok(pod?.containerId, "the console is not running");
      await (await release.nodeAgent(pod)).call("killContainer", pod.containerId);
      const hasRestarted = async () => (await namespace.consoles()).some(({ restarts }) => restarts > pod.restarts);
      await waitFor("the console to restart", hasRestarted, { intervalMs: 1000 });
      await browser.waitForEnsemble(HEALTHY);
      await namespace.kubectl("delete", "pod", pod.name);
      await browser.waitForEnsemble(HEALTHY);
    },
  });
  assert.deepEqual(await epochs(), before, "there was an election");
}
