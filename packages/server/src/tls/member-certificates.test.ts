import assert from "node:assert/strict";
import { test } from "node:test";
import { parseConfig } from "../config/index.ts";
import { checkMemberCertificates } from "./member-certificates.ts";
import { SecurePort, type Settings } from "./testing/secure-port.ts";
import { testdata } from "./testing/testdata.ts";

const settingsWith = (keyStore: string): Settings => ({
  clientPort: 2181,
  sslQuorum: true,
  "ssl.quorum.keyStore.location": testdata(keyStore),
  "ssl.quorum.trustStore.location": testdata("ca.pem"),
});

const cases: readonly (readonly [title: string, own: string, other: string, expected: RegExp, Settings?])[] = [
  ["correct certificates", "server.pem", "server.pem", /^$/],
  [
    "this server's certificate for another host",
    "elsewhere.pem",
    "server.pem",
    /^The certificate of server 1 .* is not for 127\.0\.0\.1.*$/,
  ],
  [
    "a member's certificate for another host",
    "server.pem",
    "elsewhere.pem",
    /^The certificate of server 2 .* is not for 127\.0\.0\.1.*$/,
  ],
  [
    "a member's certificate from another CA",
    "server.pem",
    "untrusted.pem",
    /^The certificate of server 2 could not be verified.*$/,
  ],
  ["hostnameVerification=false", "elsewhere.pem", "elsewhere.pem", /^$/, { "ssl.quorum.hostnameVerification": false }],
];

for (const [title, localKeyStore, peerKeyStore, expected, extraSettings] of cases) {
  test(`checkMemberCertificates with ${title}`, async (t) => {
    const member = await SecurePort.open(settingsWith(peerKeyStore), "peers");
    t.after(() => member.close());
    const settings = {
      ...settingsWith(localKeyStore),
      ...extraSettings,
      dataDir: "/data",
      initLimit: 10,
      syncLimit: 5,
      "server.1": "127.0.0.1:1:2",
      "server.2": `127.0.0.1:3:${member.port}`,
    };
    const overrides = Object.entries(settings).map(([name, value]) => ({ name, value: `${value}` }));
    const { config } = parseConfig({ overrides, myid: { file: "myid", text: "1" } });
    const resolver = { addressesOf: async () => [], namesOf: async () => [] };
    assert.match((await checkMemberCertificates({ config, timeoutMs: 30_000, resolver })).join("\n"), expected);
  });
}
