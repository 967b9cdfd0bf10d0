import { X509Certificate } from "node:crypto";
import { issueCertificates, type KeyPair, tlsSecret } from "../issue-certificates.ts";
import type { Scenario } from "../testbed.ts";
import { waitFor } from "../wait-for.ts";
import { rollingUpdate } from "./restarts.ts";

const SECURE_CLIENT_PORT = 2281;
const QUORUM_PORT = 2888;
const ELECTION_PORT = 3888;

export const certificates: Scenario = {
  name: "certificates",
  isMeasured: true,
  async run(testbed) {
    const { release, namespace, agent } = testbed;
    const names = [release.name, `*.${release.name}-members.${namespace.name}.svc.cluster.local`];
    const { ca, first, renewed } = issueCertificates({ first: names, renewed: names });
    const store = (pair: KeyPair) => namespace.apply(tlsSecret("tls", ca, pair));
    const waitUntilServed = ({ cert }: KeyPair) =>
      waitFor("all servers to present the certificate", () => checkServed(new X509Certificate(cert).serialNumber), {
        intervalMs: 2000,
      });
    const checkServed = async (expected: string) => {
      const problems: string[] = [];
      const leader = await release.leader();
      for (const { name, ip = "" } of namespace.servers) {
        for (const port of [SECURE_CLIENT_PORT, ELECTION_PORT, ...(name === leader ? [QUORUM_PORT] : [])]) {
          const serial = await agent.call("servedSerial", { host: ip, port, ...first }).catch(String);
          if (serial !== expected) problems.push(`${name}:${port} presents ${serial}, expected ${expected}`);
        }
      }
      return problems;
    };

    await store(first);
    await testbed.install(3, {
      tls: { client: { secretName: "tls" }, quorum: { secretName: "tls" } },
      networkPolicy: { quorumFrom: [{ podSelector: { matchLabels: { app: "client" } } }] },
    });
    await waitUntilServed(first);
    testbed.secureClient = { port: SECURE_CLIENT_PORT, tls: { ca, ...first } };
    await testbed.underLoad({
      title: "Rotate the client and quorum certificates, then transfer leadership",
      voters: 3,
      run: async () => {
        await store(renewed);
        // A change to a pod makes the kubelet update its Secret volumes at once, instead of within about a minute.
        await namespace.kubectl("annotate", "pods", ...namespace.servers.map(({ name }) => name), "test/renewed=true");
        await waitUntilServed(renewed);
        // All quorum and client connections are opened again, with the new certificate.
        await release.moveLeader(1);
      },
    });
    await rollingUpdate(testbed, "Rolling update with TLS");
    await testbed.checkAllWrites();
  },
};
