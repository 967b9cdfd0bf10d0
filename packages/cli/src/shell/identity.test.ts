import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { commands } from "./commands/index.ts";
import { clientIdentity } from "./identity.ts";
import { readInvocation } from "./invocation.ts";

const identity = (args: string, environment: NodeJS.ProcessEnv = {}) =>
  clientIdentity(readInvocation(args.split(" "), commands).identity, environment);

test("TLS and SASL options become client options, with passwords from a file or the environment", async () => {
  const folder = await mkdtemp(join(tmpdir(), "vivarium-identity-"));
  const [secret, properties, java] = ["secret", "client.properties", "java.properties"].map((name) =>
    join(folder, name),
  ) as [string, string, string];
  await writeFile(secret, "hush\nsecond line\n");
  await writeFile(
    properties,
    [
      "zookeeper.client.secure=true",
      "zookeeper.ssl.trustStore.location=/ca.pem",
      "zookeeper.ssl.keyStore.location=/me.pem",
      "zookeeper.request.timeout=500",
    ].join("\n"),
  );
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
    [
      `-client-configuration ${properties} host:1`,
      { requestTimeoutMs: 500, tls: { caFile: "/ca.pem", certFile: "/me.pem", keyFile: "/me.pem" } },
    ],
  ];
  for (const [args, options] of accepted)
    assert.deepEqual(await identity(args, { VIVARIUM_PASSWORD: "given" }), options, args);
  const rejected: [words: string, message: RegExp][] = [
    ["--cert b.pem host:1", /--cert and --key must be used together/],
    ["--user bob host:1", /No password for bob/],
    ["--password-file x host:1", /require --user/],
    ["--user bob --password-file /no/such host:1", /ENOENT/],
    ["--token-file /no/such host:1", /ENOENT/],
    [`-client-configuration ${java} host:1`, /me\.jks is not PEM/],
  ];
  for (const [args, message] of rejected) await assert.rejects(identity(args), { name: "UsageError", message }, args);
  await rm(folder, { recursive: true });
});
