// Testing with jest. Run it with `npm install && npm test` in this directory.
import { serverTest } from "@vivarium/testkit/jest";
import { register, workers } from "./workers.mjs";

// Each test gets a new server and a client. With virtual time, tests do not wait for real timeouts.
const test = serverTest({ time: "virtual" });

test("lists registered workers by name", async ({ server, client }) => {
  await server.seed({ workers: null });
  await register(client, "grace");
  await register(client, "ada");
  expect(await workers(client)).toEqual(["ada", "grace"]);
});

test("registers a worker only once when the response is lost", async ({ server }) => {
  // Without write resolution, the outcome of the create is unknown, as it is on Apache ZooKeeper.
  const client = await server.connect({ resolveWrites: false });
  await server.seed({ workers: null });
  server.dropNextReply("create");
  // The client backs off before it reconnects, so virtual time must advance.
  await server.advanceUntil(register(client, "ada"));
  expect(await workers(client)).toEqual(["ada"]);
});

test("removes a worker whose session has expired", async ({ server }) => {
  await server.seed({ workers: null });
  const worker = await server.connect({ sessionTimeoutMs: 30_000 });
  await register(worker, "ada");
  server.pause();
  await server.advance(35_000);
  expect(server.dump()).toEqual({ "/workers": null });
});

// All of these tests share one server. Each test gets a separate chroot.
const sharedTest = serverTest({ shared: true });

for (const name of ["ada", "grace"]) {
  sharedTest(`${name} is the only worker in this chroot of a shared server`, async ({ server, chroot, client }) => {
    await server.seed({ workers: null }, chroot);
    await register(client, name);
    expect(await workers(client)).toEqual([name]);
  });
}
