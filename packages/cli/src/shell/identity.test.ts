import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { createTempDirectory } from "@vivarium/test-support";
import { commands } from "./commands/index.ts";
import { clientIdentity } from "./identity.ts";
import { readInvocation } from "./invocation.ts";

const identity = (args: string, environment: NodeJS.ProcessEnv = {}) =>
  clientIdentity(readInvocation(args.split(" "), commands).identity, environment);

test("TLS and SASL options become client options, with passwords from a file or the environment", async () => {
  const folder = createTempDirectory();
  const [secret, properties, java] = ["secret", "client.properties", "java.properties"].map((name) =>
    join(folder, name),
  ) as [string, string, string];
  await writeFile(secret, "hush\nsecond line\n");
  await writeFile(properties, "zookeeper.request.timeout=500");
  await writeFile(java, "zookeeper.client.secure=true\nzookeeper.ssl.keyStore.location=/me.jks\n");
  const renewed = await identity(`--token-file ${secret} host:1`);
  const [{ scheme, auth } = { scheme: "", auth: "" }] = renewed.auth ?? [];
  assert.ok(scheme === "token" && typeof auth === "function");
  await writeFile(secret, "fresh\n");
  assert.equal(await auth(), "fresh");
  await writeFile(secret, "hush\nsecond line\n");
  const accepted: [words: string, options: object][] = [
    ["host:1 ls /", {}],
    ["--tls host:1", { tls: {} }],
    [
      "host:1 --ca a.pem --cert b.pem --key c.pem ls /",
      { tls: { caFile: "a.pem", certFile: "b.pem", keyFile: "c.pem" } },
    ],
    [`--user bob --password-file ${secret} host:1`, { sasl: { user: "bob", password: "hush" } }],
    [
      "--user bob --mechanism SCRAM-SHA-256 host:1",
      { sasl: { mechanism: "SCRAM-SHA-256", user: "bob", password: "given" } },
    ],
    ["--mechanism GSSAPI host:1", { sasl: { mechanism: "GSSAPI" } }],
    [`--auth-file ${secret} host:1`, { auth: [{ scheme: "digest", auth: "hush" }] }],
    [`-client-configuration ${properties} host:1`, { requestTimeoutMs: 500 }],
  ];
  for (const [args, options] of accepted)
    assert.deepEqual(await identity(args, { VIVARIUM_PASSWORD: "given" }), options, args);
  const rejected: [words: string, message: RegExp][] = [
    ["--cert b.pem host:1", /--cert and --key must be used together/],
    ["--user bob host:1", /No password for bob/],
    ["--password-file x host:1", /require --user/],
    ["--user bob --password-file /no/such host:1", /ENOENT/],
    ["--token-file /no/such host:1", /ENOENT/],
    [`-client-configuration ${java} host:1`, /keyStore\.location: \/me\.jks cannot be used/],
  ];
  for (const [args, message] of rejected) await assert.rejects(identity(args), { name: "UsageError", message }, args);
});

test("Java's system properties select the SASL login, and no security property is dropped silently", async () => {
  const folder = createTempDirectory();
  const jaas = `java.security.auth.login.config=${join(folder, "jaas.conf")}`;
  await writeFile(
    join(folder, "jaas.conf"),
    `Client { org.apache.zookeeper.server.auth.DigestLoginModule required username="bob" password="secret"; };
     Keytab { com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true keyTab="file:/k" principal="a@B"; };
     Custom { com.example.LoginModule required; };`,
  );
  const bob = { sasl: { user: "bob", password: "secret" } };
  const keytab = [jaas, "zookeeper.sasl.clientconfig=Keytab"];
  const kerberos = (server: string) => ({ sasl: { mechanism: "GSSAPI", user: "a@B", keyTab: "/k", server } });
  const secure = "zookeeper.client.secure=TRUE";
  const trustStore = "zookeeper.ssl.trustStore.location=/ca.pem";
  const cases: [properties: string[], result: object | RegExp, warning?: RegExp, args?: string][] = [
    [[jaas], bob],
    [[jaas], { sasl: { user: "eve", password: "given" } }, /^$/, "--user eve host:1"],
    [[jaas, "zookeeper.sasl.client=false"], {}],
    [keytab, kerberos("zookeeper@_HOST")],
    [[...keytab, "zookeeper.sasl.client.username=zk"], kerberos("zk@_HOST")],
    [[...keytab, "zookeeper.sasl.client.canonicalize.hostname=false"], kerberos("zookeeper/_HOST")],
    [[...keytab, "zookeeper.server.principal=zk/a@B"], kerberos("zk/a@B")],
    [[...keytab, "java.security.krb5.kdc=kdc"], kerberos("zookeeper@_HOST"), /krb5\.kdc .* has no effect/],
    [[...keytab, "zookeeper.sasl.client.allowReverseDnsLookup=true"], kerberos("zookeeper@_HOST"), /Set rdns/],
    [[jaas, "zookeeper.sasl.clientconfig=Missing"], {}, /no JAAS section Missing/],
    [["zookeeper.sasl.clientconfig=Missing"], {}, /no JAAS section Missing/],
    [[`${jaas}.missing`], {}, /no such file.*without SASL/],
    [["zookeeper.ssl.trustStore.location=/ca.pem"], {}, /not encrypted/],
    [["zookeeper.ssl.trustStore.location=/ca.pem", "zookeeper.client.secure="], {}, /not encrypted/],
    [["zookeeper.ssl.client.keyStore.location=/bob.pem"], {}, /not encrypted/],
    [["zookeeper.client.secure=yes"], /would not be encrypted/],
    [[jaas, "zookeeper.sasl.client=1"], {}, /"1" counts as false/],
    [[secure, "zookeeper.ssl.ocsp=true"], { tls: { caFile: "a" } }, /ocsp has no effect/, "--ca a host:1"],
    [[secure, trustStore], { tls: { caFile: "a" } }, /^$/, "--ca a host:1"],
    [
      [secure, trustStore],
      { tls: { certFile: "a", keyFile: "b" } },
      /trustStore.* no effect/,
      "--cert a --key b host:1",
    ],
    [[jaas, "zookeeper.sasl.clientconfig=Custom"], /com\.example\.LoginModule .* not supported/],
    [[jaas, "zookeeper.fips-mode=true"], /forbids DIGEST-MD5/],
    [[secure, "zookeeper.ssl.crl=true"], /no CRL file/],
    [[secure, "zookeeper.ssl.context.supplier.class=a.B"], /a Java class/],
    [[secure, "zookeeper.ssl.protocol=TLSv1.1"], /no supported version/],
    [[secure, "com.sun.net.ssl.checkRevocation=true"], /cannot apply/],
    [[secure, "javax.net.ssl.trustStore=/no/such.jks"], /such\.jks cannot be used/],
  ];
  for (const [properties, result, warning = /^$/, args = "host:1"] of cases) {
    const systemProperties = properties.map((property) => {
      const [name = "", value = ""] = property.split("=");
      return { name, value, source: "CLIENT_JVMFLAGS" };
    });
    const warnings: string[] = [];
    const java = { systemProperties, onWarning: (message: string) => void warnings.push(message) };
    const options = clientIdentity(
      readInvocation(args.split(" "), commands).identity,
      { VIVARIUM_PASSWORD: "given" },
      java,
    );
    if (result instanceof RegExp) await assert.rejects(options, { name: "UsageError", message: result });
    else assert.deepEqual(await options, result, properties.join(" "));
    assert.match(warnings.join("\n"), warning, properties.join(" "));
  }
});
