// Revocations by OCSP: questions and answers as OpenSSL writes them, and who is let in by them.
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { type TestContext, test } from "node:test";
import { OcspError, readAnswer, writeQuestion } from "./ocsp.ts";
import { answerOf, OcspResponder } from "./testing/ocsp-responder.ts";
import { answerTo, clientSettings, SecurePort } from "./testing/secure-port.ts";
import { readTestdata, testdata } from "./testing/testdata.ts";

const file = (name: string) => readTestdata(`ocsp/${name}`);
const certificateOf = (name: string) => new X509Certificate(file(name));
const issuer = certificateOf("ca.pem");
const question = { certificate: certificateOf("good.pem"), issuer };
const NOW = Date.UTC(2050, 0);

test("a question has the bytes that OpenSSL's has", () => {
  assert.deepEqual(Buffer.from(writeQuestion(question)), file("question.der"));
});

test("answers of OpenSSL's responder: good, by the authority or whom it lets answer, and revoked", () => {
  const { isRevoked, untilMs } = readAnswer(file("good.der"), question, NOW);
  assert.deepEqual([isRevoked, untilMs > NOW], [false, true]);
  assert.equal(readAnswer(file("good-by-helper.der"), question, NOW).isRevoked, false);
  assert.equal(readAnswer(file("bad.der"), { certificate: certificateOf("bad.pem"), issuer }, NOW).isRevoked, true);
});

const useless: readonly (readonly [name: string, answer: Uint8Array, why: RegExp, nowMs?: number])[] = [
  ["signed by somebody else", file("good-by-stranger.der"), /not signed by/],
  ["about another certificate", file("bad.der"), /another certificate/],
  ["too old", file("good.der"), /not of these days/, Date.UTC(2200, 0)],
  ["from the future", file("good.der"), /not of these days/, Date.UTC(2000, 0)],
  ["a refusal", Uint8Array.of(0x30, 3, 0x0a, 1, 6), /refuses to answer \(status 6\)/],
  ["a web page", Buffer.from("<html>"), /./],
  ["nothing", new Uint8Array(0), /cannot be read/],
  ["one that ends early", file("good.der").subarray(0, 200), /cannot be read/],
];
for (const [name, answer, why, nowMs = NOW] of useless) {
  test(`an answer is of no use: ${name}`, () => {
    assert.throws(
      () => readAnswer(answer, question, nowMs),
      (error) => error instanceof OcspError && why.test(error.message),
    );
  });
}

test("no damage to an answer makes a revoked certificate good", () => {
  const bad = { certificate: certificateOf("bad.pem"), issuer };
  const answer = file("bad.der");
  for (let at = 0; at < answer.length; at++) {
    const damaged = Buffer.from(answer);
    damaged[at] = (damaged[at] ?? 0) ^ 0x21;
    try {
      assert.equal(readAnswer(damaged, bad, NOW).isRevoked, true, `byte ${at}`);
    } catch (error) {
      if (!(error instanceof OcspError)) throw error;
    }
  }
});

test("a port asks once, lets in who is good, and nobody who is revoked or whom nobody can be asked about", async () => {
  const responder = await OcspResponder.start();
  const settings = { ...clientSettings, "ssl.trustStore.location": testdata("ocsp/ca.pem"), "ssl.ocsp": true };
  const port = await SecurePort.open({ ...settings, "ssl.ocsp.responderUrl": responder.url });
  assert.deepEqual([await port.ask("ocsp/good.pem"), await port.ask("ocsp/good.pem")], ["hello", "hello"]);
  assert.equal(responder.questions, 1);
  assert.equal(await port.ask("ocsp/bad.pem"), "closed");
  assert.match(String(port.problems[0]), /certificate was revoked \(O=Example\nCN=bad\)/);
  await port.close();
  await responder.stop();
  // The certificate itself names a port where nobody is.
  const alone = await SecurePort.open(settings);
  assert.deepEqual([await alone.ask("ocsp/good.pem"), await alone.ask("ocsp/bad.pem")], ["closed", "closed"]);
  assert.match(String(alone.problems[0]), /nobody could say by OCSP .*: /);
  assert.match(String(alone.problems[1]), /it names no responder; write ssl\.ocsp\.responderUrl/);
  await alone.close();
});

test("an answer that names no end is good when it is given, and cannot be played again later", () => {
  const answer = answerOf(writeQuestion(question), { nowMs: NOW, namesEnd: false });
  assert.equal(readAnswer(answer, question, NOW + 1000).isRevoked, false);
  assert.throws(() => readAnswer(answer, question, NOW + 3_600_000), /not of these days/);
});

async function askingPort(t: TestContext) {
  const responder = await OcspResponder.start();
  const port = await SecurePort.open({
    ...clientSettings,
    "ssl.trustStore.location": testdata("ocsp/ca.pem"),
    "ssl.ocsp": true,
    "ssl.ocsp.responderUrl": responder.url,
  });
  t.after(() => Promise.all([port.close(), responder.stop()]));
  return { port, responder };
}

for (const maxVersion of ["TLSv1.2", "TLSv1.3"] as const) {
  test(`${maxVersion}: an authority in between is asked about too, also when its client comes back`, async (t) => {
    const { port, responder } = await askingPort(t);
    const first = port.connect("ocsp/far.pem", { maxVersion });
    let session: Buffer | undefined;
    first.on("session", (given) => (session = given));
    assert.equal(await answerTo(first), "hello");
    assert.equal(await port.ask("ocsp/far.pem", { maxVersion, session }), "hello");
    assert.equal(responder.questions, 2);
  });
}

test("a connection that has ended while the authority was asked never reaches the protocol", async (t) => {
  const { port, responder } = await askingPort(t);
  responder.onQuestion = () => port.arrived[0]?.destroy();
  assert.deepEqual([await port.ask("ocsp/good.pem"), await port.ask("ocsp/good.pem")], ["closed", "hello"]);
  assert.equal(port.accepted.length, 1);
});
