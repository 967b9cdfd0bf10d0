import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { type AddressInfo, connect as connectPlainly, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { connect } from "node:tls";
import { collectLogs, handshakeExceptions, NodeClock } from "@vivarium/core/runtime";
import { Https, type HttpsOptions } from "./https.ts";
import { OcspResponder } from "./testing/ocsp-responder.ts";
import { breakNextVerification, clientSettings, configOf, echoFrom, type Settings } from "./testing/secure-port.ts";
import { readTestdata, testdata } from "./testing/testdata.ts";

/** Opens an HTTPS port with an echo server in place of the HTTP server. */
async function openPort(t: TestContext, settings: Settings, options: Partial<HttpsOptions> = {}) {
  const https = await Https.open({
    config: configOf({ ...clientSettings, ...settings }),
    clock: new NodeClock(),
    logger: collectLogs().logger,
    prefix: "ssl.",
    allowsPlain: false,
    certificateRequiredBy: "ssl.clientAuth",
    onPlain: () => {},
    ...options,
  });
  const server = createServer().removeAllListeners("connection");
  server.on("connection", (socket: Socket) => socket.pipe(socket));
  https.attachTo(server);
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => {
    https.close();
    server.close();
  });
  const address = { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
  const echoWithCertificate = (file: string | null) => {
    const credentials = file === null ? {} : { key: readTestdata(file), cert: readTestdata(file) };
    return echoFrom(connect({ ...address, ...credentials, ca: readTestdata("ca.pem") }));
  };
  return { address, echoWithCertificate };
}

test("HTTPS refuses plain connections, and missing or untrusted certificates", async (t) => {
  const { address, echoWithCertificate } = await openPort(t, {});
  const results = [
    echoWithCertificate("bob.pem"),
    echoWithCertificate(null),
    echoWithCertificate("untrusted.pem"),
    echoFrom(connectPlainly(address)),
  ];
  assert.deepEqual(await Promise.all(results), ["hello", "closed", "closed", "closed"]);
});

test("HTTPS verifies an optional certificate, and requests a required one regardless of clientAuth", async (t) => {
  const optional = await openPort(t, { "ssl.clientAuth": "want" }, { certificateRequiredBy: null });
  assert.deepEqual(
    [await optional.echoWithCertificate(null), await optional.echoWithCertificate("untrusted.pem")],
    ["hello", "closed"],
  );
  const required = await openPort(t, { "ssl.clientAuth": "none" });
  assert.equal(await required.echoWithCertificate(null), "closed");
});

test("HTTPS refuses a certificate that OCSP reports as revoked", async (t) => {
  const responder = await OcspResponder.start();
  t.after(() => responder.stop());
  const { echoWithCertificate } = await openPort(t, {
    "ssl.trustStore.location": testdata("ocsp/ca.pem"),
    "ssl.ocsp": true,
    "ssl.ocsp.responderUrl": responder.url,
  });
  assert.deepEqual(
    [await echoWithCertificate("ocsp/good.pem"), await echoWithCertificate("ocsp/bad.pem")],
    ["hello", "closed"],
  );
});

test("HTTPS closes a connection that never starts its handshake", { timeout: 20_000 }, async (t) => {
  const { address } = await openPort(t, { "ssl.handshakeDetectionTimeoutMillis": 10 });
  await once(connectPlainly(address).resume(), "close");
});

test("an exception while a certificate is verified closes only that HTTPS connection", async (t) => {
  const { address, echoWithCertificate } = await openPort(t, {});
  breakNextVerification(t, address.port);
  assert.deepEqual([await echoWithCertificate("bob.pem"), await echoWithCertificate("bob.pem")], ["closed", "hello"]);
  assert.equal(handshakeExceptions.count, 1);
});
