// Console tests for what the views of locks, services and jobs claim, and for actions in rows that move.

import assert from "node:assert/strict";
import { until } from "@vivarium/test-support/processes";
import { Perms, text } from "../../../packages/client/src/index.ts";
import { ClusterJob, Mutex, Queue, Semaphore, ServiceDiscovery } from "../../../packages/recipes/src/index.ts";
import { assertAccessible, button, edit, open, region, row, signIn } from "./helpers.mjs";

const ignore = () => {};
const ADMIN_ONLY = [{ perms: Perms.ADMIN, id: { scheme: "world", id: "anyone" } }];

const itemIn = (page, name, hasText) => region(page, name).getByRole("listitem").filter({ hasText });
const untilChildren = (zk, path, count) =>
  until(`${count} children of ${path}`, async () => (await zk.exists(path))?.numChildren === count);

async function queueWithDeadItems(zk, path, count) {
  const queue = new Queue(zk, path, { codec: text, maxAttempts: 1, onError: ignore });
  for (let nth = 0; nth < count; nth++) {
    await queue.put("job", { id: `job-${nth}` });
    await (await queue.take()).fail(new Error("broken"));
  }
  return queue;
}

/** Clicks a control, and returns a function that makes this click a double click. */
async function startDoubleClick(page, control) {
  await control.click();
  return async () => {
    await page.mouse.down({ clickCount: 2 });
    await page.mouse.up({ clickCount: 2 });
  };
}

export const lockSteps = {
  async "a double click does not act on the row that slides under the pointer"({ page, gateway, connectClient }) {
    const zk = await connectClient();
    const queue = await queueWithDeadItems(zk, "/sliding/jobs", 4);
    await open(page, gateway, "/nodes/sliding/jobs");
    const clickAgain = await startDoubleClick(page, button(page, "Retry job-0"));
    await button(page, "3 dead").waitFor();
    await button(page, "Retry job-1").click({ trial: true });
    await clickAgain();
    await button(page, "Retry job-3").click();
    await button(page, "Retry job-3").waitFor({ state: "detached" });
    assert.equal((await queue.deadLetters()).length, 2);

    const readers = ["10.0.0.1", "10.0.0.2"].map((id) => ({ perms: Perms.READ, id: { scheme: "ip", id } }));
    await zk.create("/sliding/acl", "", { acl: [...readers, { ...ADMIN_ONLY[0], perms: Perms.ALL }] });
    await open(page, gateway, "/nodes/sliding/acl");
    await edit(page, "Permissions");
    await (await startDoubleClick(page, button(page, "Remove entry").first()))();
    assert.equal(await button(page, "Remove entry").count(), 2);
  },

  async "quick clicks on a toggle or on Add entry all count"({ page, gateway, connectClient }) {
    await (await connectClient()).ensurePath("/quick/twig");
    await open(page, gateway, "/nodes/quick/twig");
    await button(page, "Dark theme").dblclick();
    assert.equal(await button(page, "Dark theme").count(), 1);
    await row(page, "twig").waitFor();
    await row(page, "quick").getByRole("button").click({ clickCount: 3 });
    assert.equal(await row(page, "quick").getAttribute("aria-expanded"), "false");
    await edit(page, "Permissions");
    await button(page, "Add entry").dispatchEvent("click", { detail: 2 });
    assert.equal(await button(page, "Remove entry").count(), 2);
  },

  async "an idle lock that was seen in use is no dead service"({ page, gateway, connectClient }) {
    const zk = await connectClient();
    const discovery = new ServiceDiscovery(zk, "/medley", { onError: ignore });
    await discovery.register({ name: "mail" });
    await zk.ensurePath("/medley/lock");
    const mutex = new Mutex(zk, "/medley/lock");
    await (await mutex.acquire()).release();
    await open(page, gateway, "/services/medley");
    await page.getByText("2 services").waitFor();
    const lock = await mutex.acquire();
    await page.getByText("1 service", { exact: true }).waitFor();
    await lock.release();
    await discovery.register({ name: "orders" });
    await page.getByRole("link", { name: "orders 1 instance" }).waitFor();
    assert.equal(await page.getByText("0 instances").count(), 0);
  },

  async "a remembered service is shown only to the user who saw it"({ page, gateway, connectClient }) {
    const zk = await connectClient();
    await new ServiceDiscovery(zk, "/owned", { onError: ignore }).register({ name: "mail" });
    await open(page, gateway, "/services/owned");
    await signIn(page, { User: "anna", Password: "pass" });
    await page.getByTitle("Sign out").waitFor();
    const worker = await connectClient();
    await new ServiceDiscovery(worker, "/owned/team", { onError: ignore }).register({ name: "payroll" });
    // The search answers before the page knows who is signed in.
    await page.goto("about:blank");
    const searched = page.waitForEvent("requestfinished", (request) => /v1\/(services|overview)/.test(request.url()));
    await page.route(/v1\/sign-in/, (route) => searched.then(() => route.continue()));
    await open(page, gateway, "/services/owned");
    await page.getByRole("link", { name: "payroll 1 instance" }).waitFor();
    await page.goto("about:blank");
    await page.unrouteAll();
    await page.context().clearCookies();
    await worker.close();
    await zk.delete("/owned/team/payroll").catch(ignore);
    await zk.delete("/owned/team").catch(ignore);
    await open(page, gateway, "/services/owned");
    await page.getByRole("link", { name: "mail 1 instance" }).waitFor();
    assert.equal(await page.getByText("payroll").count(), 0);

    // An expired sign-in hides the alarm until the same user returns.
    await signIn(page, { User: "anna", Password: "pass" });
    await page.getByTitle("Sign out").waitFor();
    const billing = await new ServiceDiscovery(zk, "/owned", { onError: ignore }).register({ name: "billing" });
    await page.getByRole("link", { name: "billing 1 instance" }).waitFor();
    await billing[Symbol.asyncDispose]();
    await zk.delete("/owned/billing").catch(ignore);
    await button(page, "Forget /owned/billing").waitFor();
    await page.context().clearCookies();
    await page.getByTitle("Sign out").waitFor({ state: "detached" });
    await page.getByText("1 service", { exact: true }).waitFor();
    await signIn(page, { User: "anna", Password: "pass" });
    await button(page, "Forget /owned/billing").waitFor();
  },

  async "Retry is disabled at the moment when another client moves its row"({ page, gateway, connectClient }) {
    const zk = await connectClient();
    await queueWithDeadItems(zk, "/shifted", 2);
    await open(page, gateway, "/nodes/shifted");
    await button(page, "Retry job-1").click({ trial: true });
    const moved = await button(page, "Retry job-1").evaluateHandle((retry) => {
      const { promise: wasDisabled, resolve } = Promise.withResolvers();
      const rows = retry.closest("tbody");
      new globalThis.MutationObserver(() => resolve(retry.matches(":disabled"))).observe(rows, { childList: true });
      return { wasDisabled };
    });
    await zk.delete(`/shifted-dead/${(await zk.getChildren("/shifted-dead")).children.sort()[0]}`);
    assert.equal(await moved.evaluate(({ wasDisabled }) => wasDisabled), true);
  },

  async "a lock's age does not include its time in the queue"({ page, gateway, connectClient, axe }) {
    const zk = await connectClient();
    const first = await new Mutex(zk, "/aged", { holder: "anna" }).acquire();
    const second = new Mutex(zk, "/aged", { holder: "ben" }).acquire();
    await page.clock.setFixedTime(Date.now() + 3_600_000);
    await open(page, gateway, "/locks/");
    const entry = (hasText) => region(page, "/aged").getByRole("definition").filter({ hasText }).waitFor();
    await entry(/anna.*requested (1 ?h|60 ?m).* ago/);
    await entry(/ben.*requested (1 ?h|60 ?m).* ago/);
    await first.release();
    await second;
    await entry(/ben.*acquired just now/);
    await assertAccessible(page, axe, "the Locks page");
    await page.reload();
    await entry(/ben.*requested (1 ?h|60 ?m).* ago/);
  },

  async "a semaphore has the same waiters on every page"({ page, gateway, connectClient }) {
    const zk = await connectClient();
    const pool = (holder) => new Semaphore(zk, "/counted-pool/db", { limit: 2, holder, onError: ignore });
    await pool("anna").acquire({ leases: 2 });
    pool("ben").acquire({ leases: 2 }).catch(ignore);
    await untilChildren(zk, "/counted-pool/db/leases", 4);
    for (const holder of ["cleo", "dora"]) pool(holder).acquire().catch(ignore);
    await untilChildren(zk, "/counted-pool/db/locks", 3);
    await open(page, gateway, "/overview/counted-pool");
    await itemIn(page, "Held locks", /db\/leases.*3 waiting/).waitFor();
    await open(page, gateway, "/locks/");
    await region(page, "/counted-pool/db/leases").getByText("3 waiting").waitFor();
    assert.equal(await region(page, "/counted-pool/db/locks").count(), 0);
    for (const part of ["", "/locks", "/leases"]) {
      await open(page, gateway, "/overview/counted-pool");
      await open(page, gateway, `/nodes/counted-pool/db${part}`);
      await region(page, "Semaphore").getByText("2 leases, 3 waiters").waitFor();
    }
  },

  async "a dead service stays an alarm until the user forgets it"({ page, gateway, connectClient, axe }) {
    const zk = await connectClient();
    const discovery = new ServiceDiscovery(zk, "/registry", { onError: ignore });
    await zk.ensurePath("/registry/folder");
    await discovery.register({ name: "mail" });
    await discovery.register({ name: "orders" });
    await open(page, gateway, "/services/registry");
    await page.getByText("2 services").waitFor();
    await open(page, gateway, "/overview/registry");
    await itemIn(page, "Services", /mail.*1 instance/).waitFor();
    const [worker, retired] = [await connectClient(), await connectClient()];
    await new ServiceDiscovery(worker, "/registry", { onError: ignore }).register({ name: "billing" });
    await new ServiceDiscovery(retired, "/registry/old", { onError: ignore }).register({ name: "fax" });
    await itemIn(page, "Services", /fax.*1 instance/).waitFor();
    await Promise.all([worker.close(), retired.close()]);
    for (const name of ["billing", "old/fax"]) await itemIn(page, "Problems", `${name} has no instances`).waitFor();

    // The server does this to an empty container within a minute.
    for (const name of ["old/fax", "billing"]) await zk.delete(`/registry/${name}`).catch(ignore);
    await button(page, "Forget /registry/billing").waitFor();
    await assertAccessible(page, axe, "the overview");
    // An incomplete search must not clear the alarm either.
    await zk.create("/registry/private", "", { acl: ADMIN_ONLY });
    await page.reload();
    await page.getByText("The search was cut short").waitFor();
    await itemIn(page, "Problems", "billing has no instances").waitFor();
    await open(page, gateway, "/services/registry");
    await page.getByRole("link", { name: "billing 0 instances" }).waitFor();
    await assertAccessible(page, axe, "the Services page");
    await button(page, "Forget /registry/billing").click();
    await page.getByText("3 services").waitFor();

    await zk.delete("/registry/old").catch(ignore);
    await signIn(page, { User: "anna", Password: "pass" });
    await page.getByRole("link", { name: "fax 0 instances" }).waitFor();
    await page.getByTitle("Sign out").click();
    await page.getByText("2 services").waitFor();
    await page.reload();
    await page.getByText("2 services").waitFor();
  },

  async "a deadlock is among the overview's problems"({ page, gateway, connectClient, axe }) {
    const [anna, ben] = [await connectClient(), await connectClient()];
    const lock = (zk, name) => new Mutex(zk, `/cycle/${name}`, { holder: zk === anna ? "anna" : "ben" }).acquire();
    await Promise.all([lock(anna, "a"), lock(ben, "b")]);
    lock(anna, "b").catch(ignore);
    lock(ben, "a").catch(ignore);
    await open(page, gateway, "/overview/cycle");
    const deadlock = itemIn(page, "Problems", /Deadlock: .*anna waits for \/cycle\/b/);
    await deadlock.waitFor();
    await assertAccessible(page, axe, "the overview");
    await deadlock.getByRole("link").click();
    await page.getByRole("alert").getByText("ben waits for /cycle/a").waitFor();
  },

  async "the overview says what it could not check"({ page, gateway, connectClient, axe }) {
    const zk = await connectClient();
    await queueWithDeadItems(zk, "/unchecked/jobs", 1);
    await zk.setACL("/unchecked/jobs-dead", ADMIN_ONLY);
    await page.route(/v1\/ensemble\/metrics/, (route) => route.fulfill({ status: 503 }));
    await open(page, gateway, "/overview/unchecked");
    await itemIn(page, "Not checked", "/unchecked/jobs may have dead items").waitFor();
    await itemIn(page, "Not checked", "Digest alarms").waitFor();
    await assertAccessible(page, axe, "the overview");
    await page.route(/v1\/(ensemble|overview)/, (route) => route.fulfill({ status: 503 }));
    await page.getByText("not up to date").waitFor();
    await page.getByText("1 of 1 server serving").waitFor({ state: "detached" });
  },

  async "a job's last run has a time zone and an age"({ page, gateway, connectClient }) {
    const stop = new AbortController();
    const job = new ClusterJob(await connectClient(), "/timed/report", { everyMs: 100 });
    await job.run(() => stop.abort(), { signal: stop.signal });
    await page.clock.setFixedTime(Date.now() + 2 * 86_400_000);
    const lastRun = /ast run \d+ \w+ \d{4}, \d\d:\d\d:\d\d [A-Z]\S+ \(2 ?d.* ago\)/;
    await open(page, gateway, "/overview/timed");
    await itemIn(page, "Cluster jobs", lastRun).getByRole("link").click();
    await region(page, "Cluster job").filter({ hasText: lastRun }).waitFor();
  },
};
