import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { test } from "node:test";
import { createServer as createTlsServer, type TlsOptions } from "node:tls";
import { HOST } from "./server-probes.ts";
import { CLIENT_CERTIFICATE } from "./suites/tls.ts";
import { expectTls } from "./tls-probe.ts";

const expected = { protocol: "TLSv1.3", cipherSuite: "TLS_AES_256_GCM_SHA384" };
const pem = readFileSync(CLIENT_CERTIFICATE);
const secure = (options: TlsOptions) => () => createTlsServer({ key: pem, cert: pem, ...options });
const plaintext = () =>
  createServer((socket) =>
    socket
      .on("error", () => {})
      .end("this is not TLS")
      .resume(),
  );

for (const [title, create, error] of [
  ["accepts the expected version and cipher suite", secure({ ciphers: expected.cipherSuite }), undefined],
  ["rejects another cipher suite", secure({ ciphers: "TLS_AES_128_GCM_SHA256" }), /got TLSv1\.3 with TLS_AES_128/],
  ["rejects another version", secure({ maxVersion: "TLSv1.2" }), /got TLSv1\.2/],
  ["rejects a plaintext port", plaintext, /got a failed handshake/],
] as const) {
  test(`the TLS probe ${title}`, async (t) => {
    const server = create().listen(0, HOST);
    t.after(() => server.close());
    await once(server, "listening");
    const probing = expectTls((server.address() as AddressInfo).port, CLIENT_CERTIFICATE, expected);
    await (error === undefined ? probing : assert.rejects(probing, error));
  });
}
