import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { type TestContext, test } from "node:test";
import type { Responses } from "./responses.ts";
import { startGateway } from "./testing/gateway-fixture.ts";

const digest = (login: string, algorithm: string) => ({
  scheme: "digest",
  id: `${login.split(":")[0]}:${hash(algorithm, login, "base64")}`,
});
const as = (login?: string) => (login === undefined ? {} : { authorization: `Basic ${btoa(login)}` });

async function setUp(t: TestContext, digestAlg = "SHA1", algorithm = "sha1") {
  const settings = {
    "DigestAuthenticationProvider.digestAlg": digestAlg,
    "DigestAuthenticationProvider.superDigest": digest("root:pass", algorithm).id,
  };
  const { send, server } = await startGateway(t, {}, { settings });
  const preview = async (login: string | undefined, ids: readonly object[]) => {
    const response = await send("POST", "/v1/acl-preview/a", { headers: as(login), body: JSON.stringify({ ids }) });
    return (await response.json()) as Responses["acl-preview"];
  };
  return { send, server, preview };
}

for (const [digestAlg, algorithm] of [
  ["SHA1", "sha1"],
  ["SHA3-256", "sha3-256"],
  ["MD5", "md5"],
] as const) {
  test(`the preview detects ${digestAlg} for any caller, and changes nothing`, async (t) => {
    const { preview, server } = await setUp(t, digestAlg, algorithm);
    const zk = await server.connect();
    const stats = () => Promise.all(["/", "/zookeeper"].map((path) => zk.exists(path)));
    const before = await stats();
    const ids = [digest("anna:pass", algorithm), digest("anna:pass", "sha256"), digest("anna:typo", algorithm)];
    for (const login of [undefined, "anna:pass", "root:pass"]) {
      assert.deepEqual(await preview(login, ids), {
        matches: [login === "anna:pass", false, false],
        isSuperuser: login === "root:pass",
        digestAlgorithm: algorithm,
      });
    }
    assert.deepEqual(await stats(), before);
  });
}

test("if no znode may be created, only the caller's own ACL entry reveals the algorithm", async (t) => {
  const { preview, send } = await setUp(t, "SHA-256", "sha256");
  const anna = digest("anna:pass", "sha256");
  await send("PUT", "/v1/nodes/a");
  for (const path of ["/a", "/zookeeper", "/"]) {
    const body = JSON.stringify({ acl: [{ ...anna, perms: "ra" }] });
    assert.equal((await send("PUT", `/v1/acl${path}`, { headers: as("root:pass"), body })).status, 204);
  }
  assert.equal((await preview("anna:pass", [anna])).digestAlgorithm, "sha256");
  assert.equal((await preview("bob:pass", [anna])).digestAlgorithm, null);
});

test("the preview matches world, auth and the address that the server sees", async (t) => {
  const { preview, server } = await setUp(t);
  const [{ user: address } = { user: "" }] = await (await server.connect()).whoAmI();
  const cases = [
    ["world", "anyone", true],
    ["ip", `${address}/8`, true],
    ["ip", "192.0.2.0/24", false],
    ["ip", `${address}/99`, false],
    ["ip", "::/0", false],
    ["sasl", "anna", false],
    ["token", "anna", false],
  ] as const;
  const ids = [...cases.map(([scheme, id]) => ({ scheme, id })), { scheme: "auth", id: "" }];
  for (const login of [undefined, "anna:pass"])
    assert.deepEqual((await preview(login, ids)).matches, [...cases.map((row) => row[2]), login !== undefined]);
});
