import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { createTempDirectory } from "@vivarium/test-support";
import { type IssuedCertificate, type IssueOptions, issue, pemOf } from "./testing/certificates.ts";
import { clientSettings, SecurePort } from "./testing/secure-port.ts";

const a = issue("a", { isCa: true });
const b = issue("b", { isCa: true });
const c = issue("c", { isCa: true });
const expired = { years: [2020, 2021] } as const;
const longLived = { years: [2020, 2130] } as const;
const withoutCertSign = { critical: { "551d0f": "03020780" } };
const cross = ({ name, key }: IssuedCertificate, issuer: IssuedCertificate, options: IssueOptions = {}) =>
  issue(name, { isCa: true, key, issuer, ...options });
const rootOfA = (options: IssueOptions) => issue("a", { isCa: true, key: a.key, ...options });

async function portThatTrusts(t: TestContext, trusted: readonly IssuedCertificate[]): Promise<SecurePort> {
  const directory = createTempDirectory();
  const trustStore = join(directory, "trust.pem");
  await writeFile(trustStore, pemOf([], trusted));
  const port = await SecurePort.open({ ...clientSettings, "ssl.trustStore.location": trustStore });
  t.after(() => port.close());
  return port;
}

for (const [title, trusted] of [
  ["two CAs and neither root", [cross(a, b), cross(b, a)]],
  ["three CAs and no root", [cross(a, b), cross(b, c), cross(c, a)]],
  ["two CAs and an expired root", [cross(a, b), cross(b, a), rootOfA(expired)]],
  ["two expired CAs and nothing else", [cross(a, b, expired), cross(b, a, expired)]],
  ["two certificates that are not marked as CAs", [cross(a, b, { isCa: false }), cross(b, a, { isCa: false })]],
  ["two CAs of which one may not sign certificates", [cross(a, b), cross(b, a, withoutCertSign)]],
  ["two CAs and a root with another key", [cross(a, b), cross(b, a), issue("a", { isCa: true })]],
] as const) {
  test(`a trust store with a cycle of ${title} is refused`, async (t) => {
    await assert.rejects(portThatTrusts(t, trusted), /CN=a and CN=b.* have signed each other/);
  });
}

for (const [title, trusted] of [
  ["a cycle and both roots", [cross(a, b), cross(b, a), a, b]],
  ["a cycle and one root", [cross(a, b), cross(b, a), b]],
  ["a cycle that outlasts both roots", [cross(a, b, longLived), cross(b, a, longLived), a, b]],
  ["a cycle and a root that is not valid yet", [cross(a, b), cross(b, a), rootOfA({ years: [2110, 2130] }), b]],
  ["a cycle and a root for another purpose", [cross(a, b), cross(b, a), rootOfA({ signsOcsp: true }), b]],
  ["a root for another purpose and a cycle", [rootOfA({ signsOcsp: true }), cross(a, b), cross(b, a), b]],
  ["an expired cycle", [cross(a, b, expired), cross(b, a, expired), cross(a, c), cross(b, c)]],
  ["cross-certificates without a cycle", [cross(a, b), cross(b, c)]],
] as const) {
  test(`a trust store with ${title} accepts the clients of both CAs, and rejects a forged certificate`, async (t) => {
    const port = await portThatTrusts(t, trusted);
    for (const [issuer, expected] of [
      [a, "hello"],
      [b, "hello"],
      [issue("a", { isCa: true }), "closed"],
    ] as const) {
      const pem = pemOf([issue("client", { issuer })]);
      assert.equal(await port.sendHello(null, { key: pem, cert: pem }), expected);
    }
  });
}
