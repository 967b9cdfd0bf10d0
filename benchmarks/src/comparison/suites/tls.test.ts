import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { createServer } from "node:tls";
import { HOST } from "../server-probes.ts";
import { CLIENT_CERTIFICATE, secureNetwork } from "./tls.ts";

test("the network of the TLS suites connects with TLS and presents the client's certificate", async (t) => {
  const pem = readFileSync(CLIENT_CERTIFICATE);
  const server = createServer({ key: pem, cert: pem, requestCert: true, rejectUnauthorized: false }, (socket) =>
    socket.resume().end(String(socket.getPeerCertificate().subject?.CN)),
  ).listen(0, HOST);
  t.after(() => server.close());
  await once(server, "listening");
  const connection = secureNetwork().connect({ host: HOST, port: (server.address() as AddressInfo).port });
  let reply = "";
  // On a plaintext connection, this makes the server close it.
  connection.onConnect = () => connection.write(Buffer.from("not a handshake"));
  connection.onData = (chunk) => (reply += Buffer.from(chunk).toString());
  await new Promise((resolve) => (connection.onClose = resolve));
  assert.equal(reply, "bob");
});
