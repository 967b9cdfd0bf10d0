// Console tests that check that Search and Watch say what they did not see.

import assert from "node:assert/strict";
import { gzipSync } from "node:zlib";
import { put, putMany } from "../lib/src/gateway.ts";
import {
  assertAccessible,
  basicAuth,
  button,
  holdRequests,
  open,
  putPrivate,
  region,
  sendToGateway,
  signIn,
} from "./helpers.mjs";

const results = (page) => region(page, "Results");
const changes = (page) => region(page, "Changes");
const watching = (page) => changes(page).getByText("watching", { exact: true });
const SECOND_PAGE = /v1\/children.*recursive=true.*after=[^&]/;

async function search(page, term) {
  await page.getByRole("searchbox").fill(term);
  await button(page, "Search").click();
}

export const searchSteps = {
  async "Search finds a full path, the selected znode and gzip data, and lists what it skipped"({
    page,
    gateway,
    axe,
  }) {
    await put(gateway, "/hay", "own needle");
    await put(gateway, "/hay/packed", gzipSync("packed needle"));
    await put(gateway, "/hay/db/password", "hidden needle");
    await put(gateway, "/hay/binary", Buffer.from([0xff, 0xfe, 1]));
    await put(gateway, "/hay/bomb", gzipSync(Buffer.alloc(33 << 20)));
    await putPrivate(gateway, "/hay/private", "anna");
    await open(page, gateway, "/search/hay");
    await search(page, "/hay/db/password");
    await results(page).getByRole("link", { name: "/hay/db/password" }).waitFor();

    await search(page, "needle");
    await results(page).getByText("3 results").waitFor();
    await results(page).getByText("Finished, but skipped 3 nodes").waitFor();
    for (const text of ["own needle", "packed needle"]) await results(page).getByText(text).waitFor();
    assert.doesNotMatch(await page.content(), /hidden needle/);
    await button(page, "Show the secret").click();
    await results(page).getByText("hidden needle").waitFor();
    for (const [reason, path] of [
      ["you may not read", "/hay/private"],
      ["not text", "/hay/binary"],
      ["gzip data", "/hay/bomb"],
    ]) {
      const group = results(page).getByRole("group").filter({ hasText: reason });
      await group.getByText(reason).click();
      await group.getByRole("link", { name: path }).waitFor();
    }
    await assertAccessible(page, axe, "search results");
  },

  async "Search says whether it was capped, stopped, left or failed"({ page, gateway }) {
    await putMany(gateway, "/stack", 2000);
    await open(page, gateway, "/search/stack");
    await search(page, "/./");
    await results(page).getByText("There are more than 1,000 results").waitFor();

    const release = await holdRequests(page, SECOND_PAGE);
    const startSearch = async (term) => {
      await search(page, term);
      await results(page).getByText("1,001 nodes scanned…").waitFor();
    };
    await startSearch("first");
    await button(page, "Stop").click();
    await results(page).getByText("Incomplete: you stopped the search").waitFor();
    await startSearch("second");
    await page.getByRole("link", { name: "Watch", exact: true }).click();
    await changes(page).waitFor();
    await page.goBack();
    await results(page).getByText("Incomplete: the search stopped when you left").waitFor();
    release();

    await page.route(SECOND_PAGE, (route) => route.fulfill({ status: 500 }));
    await search(page, "third");
    await results(page)
      .getByText(/Incomplete: the search failed.*500/)
      .waitFor();
    await page.unrouteAll();
    await search(page, "fourth");
    await results(page).getByText("Finished.").waitFor();
    await open(page, gateway, "/search/");
    await results(page).getByText("/stack", { exact: true }).waitFor();
  },

  async "Search forgets its query and results at sign-out, also while it runs"({ page, gateway }) {
    await putMany(gateway, "/hoard", 2000);
    await putPrivate(gateway, "/hoard/0", "anna");
    await open(page, gateway, "/search/hoard");
    await signIn(page, { User: "anna", Password: "pass" });
    const release = await holdRequests(page, SECOND_PAGE);
    await search(page, "gold");
    await results(page).getByRole("link", { name: "/hoard/0" }).waitFor();
    await page.getByTitle("Sign out").click();
    await button(page, "Sign in").waitFor();
    release();
    await page.getByRole("link", { name: "Watch", exact: true }).click();
    await changes(page).waitFor();
    await page.goBack();
    assert.equal(await page.getByRole("searchbox").inputValue(), "");
    assert.equal(await results(page).count(), 0);
  },

  async "Watch shows a value only for the event that wrote it, and counts dropped events"({
    page,
    gateway,
    connectClient,
    axe,
  }) {
    const zk = await connectClient();
    await put(gateway, "/burst/n");
    await open(page, gateway, "/watch/burst");
    await watching(page).waitFor();
    await Promise.all(Array.from({ length: 10 }, (_, nth) => zk.setData("/burst/n", `value ${nth}`)));
    await zk.multi().setData("/burst/n", "interim").setData("/burst/n", "value 10").commit();
    await zk.create("/burst/large", "x".repeat(70_000));
    await zk.create("/burst/password", "hunter2");
    await changes(page).getByRole("link", { name: "/burst/password" }).waitFor();
    const rows = await changes(page).getByRole("listitem").filter({ hasText: "/burst/n" }).allTextContents();
    const values = rows.toReversed().map((text) => /value \d+/.exec(text)?.[0]);
    const expected = [...Array.from({ length: 10 }, (_, nth) => values[nth] && `value ${nth}`), undefined, "value 10"];
    assert.deepEqual(values, expected);
    await changes(page).getByText("too large to show").waitFor();
    assert.doesNotMatch(await page.content(), /hunter2/);
    await button(page, "Show the secret").click();
    await changes(page).getByText("hunter2").waitFor();
    await assertAccessible(page, axe, "watch events");

    await button(page, "Pause").click();
    await Promise.all(Array.from({ length: 200 }, () => zk.setData("/burst/n", "more")));
    await changes(page).getByText("200 events arrived").waitFor();
    assert.equal(await watching(page).count(), 0);
    await button(page, "Resume").click();
    await changes(page).getByText("14 older events were dropped").waitFor();
    await button(page, "Pause").click();
    await open(page, gateway, "/watch/burst/large");
    await watching(page).waitFor();
    assert.equal(await changes(page).getByRole("listitem").count(), 0);
  },

  async "Watch names what the user may not read"({ page, gateway }) {
    await put(gateway, "/partly");
    await putPrivate(gateway, "/partly/closed", "anna");
    await open(page, gateway, "/watch/partly/closed");
    await changes(page).getByText("You may not read this node").waitFor();
    assert.equal(await watching(page).count(), 0);

    await open(page, gateway, "/watch/partly");
    await watching(page).waitFor();
    await changes(page).getByText("1 node that you may not read").click();
    await changes(page).getByRole("link", { name: "/partly/closed" }).waitFor();
    const json = { acl: [{ scheme: "auth", id: "", perms: "rwcda" }] };
    assert.ok((await sendToGateway(gateway, "PUT", "/acl/partly", { headers: basicAuth("anna"), json })).ok);
    await changes(page).getByText("You may not read this node").waitFor();
    await signIn(page, { User: "anna", Password: "pass" });
    await watching(page).waitFor();
  },

  async "Watch reports an interruption, and then the missed events or a gap"({
    page,
    gateway,
    server,
    startGateway,
    proxyTo,
  }) {
    const toServer = await proxyTo(server.port);
    const proxied = await startGateway({ hostPort: `127.0.0.1:${toServer.port}` });
    const outages = {
      server: { begin: () => toServer.down(), end: () => toServer.up() },
      gateway: { begin: () => proxied.stop(), end: () => proxied.start() },
    };
    for (const [name, { begin, end }] of Object.entries(outages)) {
      await put(gateway, `/broken/${name}`);
      await open(page, proxied, `/watch/broken/${name}`);
      await page.getByRole("main").getByText(`/broken/${name}`).waitFor();
      await watching(page).waitFor();
      await begin();
      await changes(page).getByText("interrupted", { exact: true }).waitFor();
      assert.equal(await watching(page).count(), 0);
      await put(gateway, `/broken/${name}/meanwhile`, "late");
      await end();
      await watching(page).waitFor();
      await changes(page).getByText("resumed", { exact: true }).waitFor();
      await changes(page)
        .getByText(/^(late|events missed)$/)
        .first()
        .waitFor();
    }
  },
};
