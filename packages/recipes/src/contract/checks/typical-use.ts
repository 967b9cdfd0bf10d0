import assert from "node:assert/strict";
import { type ClientOptions, digestACL, NoAuthError, OPEN_ACL_UNSAFE, worldACL } from "@vivarium/client";
import { type Check, Outcome, PARENT, PATH, RECOVERY_MS, type Scenario, SESSION_TIMEOUT_MS } from "../scenario.ts";
import { MAX_REQUESTS_BEFORE_ERROR } from "./methods.ts";

const LONG_OUTAGE_MS = 2 * SESSION_TIMEOUT_MS;

/** The checks that run an entry's typical use under faults and restrictions. */
export const TYPICAL_USE_CHECKS: readonly Check[] = [
  { id: "use", title: "works repeatedly and leaves nothing behind", run: checkRepeatedUse },
  {
    id: "use in short outage",
    title: "completes a use that began during an outage, in the same session",
    run: (scenario) => checkUseInOutage(scenario, { renewSession: false, beforeMs: 0, afterMs: 2000 }),
  },
  {
    id: "use in long outage",
    title: "completes a use that began during an outage, in a new session",
    run: (scenario) => checkUseInOutage(scenario, { renewSession: true, beforeMs: 0, afterMs: LONG_OUTAGE_MS }),
  },
  {
    id: "use without session",
    title: "completes a use that began after an outage had ended the session",
    run: (scenario) => checkUseInOutage(scenario, { renewSession: true, beforeMs: LONG_OUTAGE_MS, afterMs: 2000 }),
  },
  { id: "use after renewal", title: "works on the same instance in a new session", run: checkUseAfterRenewal },
  {
    id: "lost reply",
    title: "takes effect exactly once, whichever reply is lost",
    run: async (scenario) => {
      for (const resolveWrites of [false, true]) await checkLostReplies(scenario, resolveWrites);
    },
  },
  { id: "no rights on root", title: "needs rights only on its parent", run: checkNoRightsOnRoot },
  { id: "private users", title: "does not let one user's default ACL break another user", run: checkPrivateUsers },
  { id: "acl", title: "applies the acl option to its own nodes, but not to ancestors", run: checkAclOption },
  { id: "no auth", title: "reports NoAuthError and does not retry it", run: checkNoAuth },
];

async function checkRepeatedUse(scenario: Scenario): Promise<void> {
  const clients = await scenario.connect();
  const instance = scenario.instance(clients);
  await scenario.complete("the first use", () => instance.use());
  await scenario.complete("the second use", () => instance.useAndDispose());
  await scenario.completeUse(clients);
  await scenario.assertNothingLeft();
  await scenario.assertNoWatches();
  await scenario.assertEffect(clients, 3);
  assert.deepEqual(clients.observed.reports, [], "errors were reported without any fault");
}

async function checkUseInOutage(
  scenario: Scenario,
  { renewSession, beforeMs, afterMs }: { renewSession: boolean; beforeMs: number; afterMs: number },
): Promise<void> {
  const { server } = scenario;
  const clients = await scenario.connect({ renewSession });
  const { observed } = clients;
  observed.isPartitioned = true;
  server.disconnect(observed.zk);
  await server.advance(beforeMs);
  server.clientOptions.clock.setTimer(afterMs, () => {
    observed.isPartitioned = false;
  });
  await scenario.completeUse(clients);
  assert.ok(observed.replies > 0, "the typical use did not need the server");
  await scenario.assertNothingLeft();
  await scenario.assertEffect(clients, 1);
}

async function checkUseAfterRenewal(scenario: Scenario): Promise<void> {
  const clients = await scenario.connect({ renewSession: true });
  const instance = scenario.instance(clients);
  await scenario.complete("the use before the expiry", () => instance.use());
  await scenario.server.expireSession(clients.observed.zk);
  await scenario.server.advance(RECOVERY_MS);
  await scenario.complete("the use after the expiry", () => instance.useAndDispose());
  await scenario.assertNothingLeft();
  await scenario.assertEffect(clients, 2);
}

/** Drops the first reply of a use, then the second, and so on. Each round has a new client and an empty chroot. */
async function checkLostReplies(scenario: Scenario, resolveWrites: boolean): Promise<void> {
  const { server } = scenario;
  const runRound = async (lostReply: number): Promise<{ replies: number; nodes: string[] }> => {
    const chroot = `/round-${resolveWrites}-${lostReply}`;
    await server.seed({ [`${chroot.slice(1)}${PARENT}`]: null });
    const clients = await scenario.connect({ resolveWrites, chroot });
    const { observed, other } = clients;
    observed.onReply = () => (observed.replies === lostReply ? "drop" : undefined);
    await scenario.completeUse(clients);
    await scenario.assertNothingLeft();
    const { replies } = observed;
    observed.onReply = () => undefined;
    await scenario.assertEffect(clients, 1);
    await Promise.all([observed.zk.close(), other.close()]);
    return { replies, nodes: Object.keys(server.dump(chroot)) };
  };
  const faultless = await runRound(0);
  for (let lostReply = 1; lostReply <= faultless.replies; lostReply++) {
    try {
      const { nodes } = await runRound(lostReply);
      assert.ok(nodes.length <= faultless.nodes.length, `extra nodes are left behind: ${nodes.join(", ")}`);
    } catch (cause) {
      throw new Error(
        `with resolveWrites: ${resolveWrites}, reply ${lostReply} of ${faultless.replies} was lost: ${(cause as Error).message}`,
        { cause },
      );
    }
  }
}

/** Returns the options of a client whose nodes only the same user can access. */
function privateUser(name: string): ClientOptions {
  return { auth: [{ scheme: "digest", auth: `${name}:secret` }], defaultACL: [digestACL(name, "secret")] };
}

async function checkNoRightsOnRoot(scenario: Scenario): Promise<void> {
  const team = `${PARENT}/team-a`;
  const admin = await scenario.server.connect(privateUser("admin"));
  await admin.create(team, null, { acl: [digestACL("alice", "secret")] });
  for (const path of [PARENT, "/"]) await admin.setACL(path, [digestACL("admin", "secret")]);
  const clients = await scenario.connect(privateUser("alice"));
  await scenario.completeUse(clients, `${team}/recipe`);
  await scenario.assertEffect(clients, 1, `${team}/recipe`);
  assert.deepEqual(clients.observed.reports, [], "errors were reported");
}

async function checkPrivateUsers(scenario: Scenario): Promise<void> {
  for (const name of ["alice", "bob"]) {
    const clients = await scenario.connect(privateUser(name));
    await scenario.completeUse(clients, `${PARENT}/${name}`);
    await scenario.assertEffect(clients, 1, `${PARENT}/${name}`);
    assert.deepEqual(clients.observed.reports, [], "errors were reported");
  }
}

async function checkAclOption(scenario: Scenario): Promise<void> {
  const { server } = scenario;
  const acl = [worldACL("cdrwa"), digestACL("alice", "secret")];
  const ancestor = `${PARENT}/shared`;
  const path = `${ancestor}/recipe`;
  const clients = await scenario.connect({}, { defaultACL: acl });
  // Most nodes are short-lived, so look at the tree whenever a reply arrives.
  const aclsByNode = new Map<string, unknown>();
  clients.observed.onReply = () => {
    for (const node of Object.keys(server.dump())) {
      if (node.startsWith(path)) aclsByNode.set(node, server.node(node)?.acl);
    }
    return undefined;
  };
  await scenario.completeUse(clients, path, { acl });
  assert.ok(aclsByNode.size > 0, "the typical use has created no node");
  for (const [node, actual] of aclsByNode) assert.deepEqual(actual, acl, `${node} lacks the ACL of the acl option`);

  // The second client must not hide the difference here, so it gets the open ACL too.
  await scenario.completeUse(await scenario.connect(), `${ancestor}-too/recipe`, { acl });
  assert.deepEqual(server.node(`${ancestor}-too`)?.acl, OPEN_ACL_UNSAFE, "a shared ancestor has the recipe's ACL");
}

async function checkNoAuth(scenario: Scenario): Promise<void> {
  const owners = await scenario.connect(privateUser("alice"));
  await scenario.completeUse(owners);
  await owners.other.ensurePath(PATH);
  await owners.other.setACL(PARENT, [digestACL("alice", "secret")]);

  const clients = await scenario.connect(privateUser("bob"));
  const instance = scenario.instance(clients);
  const outcome = new Outcome(() => instance.use());
  await scenario.server.advance(6 * SESSION_TIMEOUT_MS);
  const { replies, reports } = clients.observed;
  assert.ok(replies <= MAX_REQUESTS_BEFORE_ERROR, `the error was retried: ${replies} requests`);
  if (!reports.some((report) => report.includes("NoAuth"))) outcome.assertRejected("the use", NoAuthError);
}
