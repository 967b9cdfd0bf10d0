/** Dialling and verifying a member whose name has stopped resolving. Only the resolver of Node.js is replaced. */
import assert from "node:assert/strict";
import dns from "node:dns/promises";
import { syncBuiltinESMExports } from "node:module";
import { isIP } from "node:net";
import { type TestContext, test } from "node:test";
import { type Handshake, LogThrottle, plainHandshake } from "@vivarium/core/runtime";
import { Dial } from "../quorum-transport/dial.ts";
import { ElectionTransport } from "../quorum-transport/election-transport.ts";
import { member } from "../quorum-transport/testing/transport-fixture.ts";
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
  return { dial, host, port, tls: handshakes.peers };
}

for (const failures of [["ENOTFOUND"], ["EAI_AGAIN"], ["ENOTFOUND", "EAI_AGAIN"]]) {
  test(`a member is dialled at its last address after ${failures.join(" and ")}`, async (t) => {
    const { dial } = await open(t);
    assert.equal(await dial(plainHandshake, PORT_ADDRESS, ...failures), "connected");
  });

  const isDenied = failures.includes("ENOTFOUND");
  test(`a certificate for only the address is ${isDenied ? "refused" : "accepted"} after ${failures.join(" and ")}`, async (t) => {
    const { dial, tls } = await open(t);
    assert.equal(await dial(tls, PORT_ADDRESS), "connected");
    assert.match(
      await dial(tls, ...failures),
      isDenied ? /its certificate is not for zk\d+\.example \(/ : /^connected$/,
    );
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

for (const [title, answers, outcome] of [
  ["is not dialled at an address where the wrong server answered", [PORT_ADDRESS, "ENOTFOUND"], /ENOTFOUND/],
  ["keeps its address if the wrong server connected from another", ["::1", "ENOTFOUND"], /::1/],
] as const) {
  test(`a denied name ${title}`, async (t) => {
    const { dial, host, port } = await open(t);
    await dial(plainHandshake, ...answers);
    const { network, clock, logs } = port;
    const transportOf = (id: number, electionPort: number, onMessage: () => void) => {
      const addresses = [{ host: PORT_ADDRESS, quorumPort: 0, electionPort }];
      const members = new Map([
        [1, { ...member(1), addresses }],
        [2, member(2, host)],
      ]);
      const log = new LogThrottle({ logger: logs.logger, clock });
      const transport = new ElectionTransport({ network, clock, log, id, members, onMessage });
      t.after(() => transport.close());
      return transport;
    };
    await new Promise<void>((resolve, reject) => {
      const own = transportOf(1, 0, () => resolve(own.closeMisdirected(2, "it belongs to another ensemble")));
      own.listen().then(() => transportOf(2, own.ports[0] ?? 0, () => {}).send(1, Uint8Array.of(1)), reject);
    });
    assert.match(await dial(plainHandshake, "ENOTFOUND"), outcome);
    assert.equal(await dial(plainHandshake, PORT_ADDRESS, "ENOTFOUND"), "connected");
  });
}
