/** Dialling and verifying a member whose name has stopped resolving. Only the resolver of Node.js is replaced. */
import assert from "node:assert/strict";
import dns from "node:dns/promises";
import { syncBuiltinESMExports } from "node:module";
import { isIP } from "node:net";
import { type TestContext, test } from "node:test";
import { type Handshake, plainHandshake } from "@vivarium/core/runtime";
import { Dial } from "../quorum-transport/dial.ts";
import { openHandshakes } from "./open-handshakes.ts";
import { configOf, SecurePort } from "./testing/secure-port.ts";
import { testdata } from "./testing/testdata.ts";

const PORT_ADDRESS = "127.0.0.1";
let nameCount = 0;

/** The certificate server.pem is for 127.0.0.1, and elsewhere.pem for elsewhere.example. */
async function open(t: TestContext, { certificate = "server.pem", host = `zk${++nameCount}.example` } = {}) {
  const settings = {
    sslQuorum: true,
    clientPort: 2181,
    "ssl.quorum.allowReverseDnsLookup": false,
    "ssl.quorum.keyStore.location": testdata(certificate),
    "ssl.quorum.trustStore.location": testdata("ca.pem"),
  };
  const port = await SecurePort.open(settings, "peers");
  const handshakes = await openHandshakes({ config: configOf(settings), clock: port.clock, logger: port.logs.logger });
  /** An address, or an error code. */
  let answer = "";
  const lookup = t.mock.method(dns, "lookup", async () => {
    if (answer.startsWith("E")) throw Object.assign(new Error(answer), { code: answer });
    return [{ address: answer, family: isIP(answer) }];
  });
  syncBuiltinESMExports();
  t.after(() => {
    lookup.mock.restore();
    syncBuiltinESMExports();
    handshakes.close();
    return port.close();
  });
  /** Dials once for each answer of the resolver. Resolves to "connected", or to the problem, of the last dial. */
  const dial = async (handshake: Handshake, ...answers: readonly string[]): Promise<string> => {
    let outcome = "";
    for (answer of answers) {
      outcome = await new Promise<string>((resolve) => {
        new Dial({
          network: port.network,
          addresses: [{ host, port: port.port }],
          timeoutMs: 60_000,
          handshake,
          onFail: resolve,
          onConnect: (connection) => {
            connection.destroy();
            resolve("connected");
          },
        });
      });
    }
    return outcome;
  };
  return { dial, tls: handshakes.peers };
}

for (const failures of [["ENOTFOUND"], ["EAI_AGAIN"], ["ENOTFOUND", "EAI_AGAIN"]]) {
  test(`a member is dialled at its last address after ${failures.join(" and ")}`, async (t) => {
    const { dial } = await open(t);
    assert.equal(await dial(plainHandshake, PORT_ADDRESS, ...failures), "connected");
  });

  test(`a certificate that has matched a name by its address still matches after ${failures.join(" and ")}`, async (t) => {
    const { dial, tls } = await open(t);
    assert.equal(await dial(tls, PORT_ADDRESS, ...failures), "connected");
  });
}

test("a name that returns with another address is dialled there", async (t) => {
  const { dial } = await open(t);
  assert.match(await dial(plainHandshake, "ENOTFOUND"), /ENOTFOUND/);
  // The port does not listen on IPv6.
  assert.match(await dial(plainHandshake, "::1", "ENOTFOUND"), /::1/);
  assert.equal(await dial(plainHandshake, PORT_ADDRESS), "connected");
  assert.equal(await dial(plainHandshake, "ENOTFOUND"), "connected");
});

test("a certificate that lists a denied name is accepted at its last address", async (t) => {
  const { dial, tls } = await open(t, { certificate: "elsewhere.pem", host: "elsewhere.example" });
  await dial(plainHandshake, PORT_ADDRESS);
  assert.equal(await dial(tls, "ENOTFOUND"), "connected");
});

test("an unknown certificate for the last address of a denied name is refused", async (t) => {
  const { dial, tls } = await open(t);
  await dial(plainHandshake, PORT_ADDRESS);
  for (const failure of ["ENOTFOUND", "EAI_AGAIN"])
    assert.match(await dial(tls, failure), /its certificate is not for zk\d+\.example \(/);
});
