import assert from "node:assert/strict";
import { networkInterfaces } from "node:os";
import { test } from "node:test";
import { isWildcardAddress } from "./network.ts";
import { NodeNetwork } from "./node-network.ts";

const addresses = Object.values(networkInterfaces()).flatMap((interfaceAddresses) =>
  (interfaceAddresses ?? []).map(({ address }) => address),
);
const loopbacks = ["127.0.0.1", "::1"].filter((address) => addresses.includes(address));

for (const host of [undefined, "0.0.0.0", "::", "0:0:0:0:0:0:0:0"]) {
  test(`a listener on ${host ?? "the default host"} accepts connections on ${loopbacks.join(" and ")}`, async () => {
    const network = new NodeNetwork();
    const listener = await network.listen({ ...(host && { host }), port: 0 }, (connection) => connection.end());
    const attempts = loopbacks.map(async (address) => {
      const connection = network.connect({ host: address, port: listener.port });
      await new Promise<void>((resolve, reject) => {
        connection.onConnect = resolve;
        connection.onClose = reject;
      });
      connection.destroy();
    });
    await Promise.all(attempts).finally(() => listener.close());
  });
}

test("wildcard addresses are recognized in every notation", () => {
  for (const host of ["0.0.0.0", "0", "::", "::0", "0:0:0:0:0:0:0:0"]) assert.ok(isWildcardAddress(host), host);
  for (const host of ["10.0.0.0", "::1", "localhost", "0.example", "fe80::"]) assert.ok(!isWildcardAddress(host), host);
});

test("a host name is resolved, and an unknown name is reported as an error", async () => {
  const network = new NodeNetwork();
  const listener = await network.listen({ host: "localhost", port: 0 }, (connection) => connection.end());
  const outcome = (host: string) =>
    new Promise<string>((resolve) => {
      const connection = network.connect({ host, port: listener.port });
      connection.onConnect = () => {
        resolve("connected");
        connection.destroy();
      };
      connection.onClose = (error) => resolve(String(error));
    });
  assert.equal(await outcome("localhost"), "connected");
  assert.match(await outcome("unknown.invalid"), /getaddrinfo (ENOTFOUND|EAI_AGAIN) unknown\.invalid/);
  await listener.close();
});
