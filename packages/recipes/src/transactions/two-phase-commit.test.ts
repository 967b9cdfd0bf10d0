import assert from "node:assert/strict";
import { CodecError, NodeExistsError } from "@vivarium/client";
import { NotParticipantError, TwoPhaseCommit } from "../index.ts";
import { interruptedWriteTest, recipeTest } from "../testing/recipe-test.ts";

const PATH = "/commits/order-17";
const SITES = ["billing", "stock"];

interruptedWriteTest("all commit when all have voted yes", async ({ server, zk, connect, assertPending }) => {
  const site = new TwoPhaseCommit<{ amount: number }>(await connect(), PATH);
  const proposal = site.proposal();
  await assertPending(proposal);
  const commit = new TwoPhaseCommit<{ amount: number }>(zk, PATH);
  const decided = [commit.propose(SITES, { amount: 3 })];
  assert.deepEqual(await proposal, { amount: 3 });
  decided.push(site.vote("billing"));
  await assertPending(Promise.race(decided));
  server.dropNextReply("create");
  decided.push(site.vote("stock"));
  assert.deepEqual(await server.advanceUntil(Promise.all(decided)), ["commit", "commit", "commit"]);
  assert.deepEqual(
    [await site.abort(), await site.vote("stock"), await commit.propose(SITES, { amount: 3 })],
    ["commit", "commit", "commit"],
  );
  await commit.forget();
});

recipeTest("a no vote or a timeout aborts for all sites", async ({ server, zk, connect }) => {
  const site = new TwoPhaseCommit(await connect(), PATH);
  const decided = new TwoPhaseCommit(zk, PATH).propose(SITES, null);
  await site.proposal();
  const billing = site.vote("billing");
  assert.deepEqual(await Promise.all([site.abort(), decided, billing]), ["abort", "abort", "abort"]);
  const timedOutProposal = new TwoPhaseCommit(zk, `${PATH}b`).propose(SITES, null, { timeoutMs: 1000 });
  assert.equal(await server.advanceUntil(timedOutProposal), "abort");
  assert.equal(await new TwoPhaseCommit(zk, `${PATH}b`).vote("stock"), "abort");
});

recipeTest("the sites reach a decision without the coordinator", async ({ server, zk, connect }) => {
  const coordinator = await connect();
  const coordinatorOutcome = new TwoPhaseCommit(coordinator, PATH).propose(SITES, null).catch((error) => error.name);
  const site = new TwoPhaseCommit(zk, PATH);
  await site.proposal();
  await server.expireSession(coordinator);
  assert.equal(await server.advanceUntil(coordinatorOutcome), "SessionExpiredError");
  assert.deepEqual(await Promise.all(SITES.map((name) => site.vote(name))), ["commit", "commit"]);
});

recipeTest("votes by non-participants and invalid proposals are rejected", async ({ zk }) => {
  const commit = new TwoPhaseCommit(zk, PATH);
  await assert.rejects(commit.vote("stock"), /stock cannot vote on \/commits\/order-17: nothing is proposed there/);
  const decided = commit.propose(["billing"], 1);
  assert.equal(await commit.proposal(), 1);
  await assert.rejects(commit.vote("stock"), (error) => error instanceof NotParticipantError && error.path === PATH);
  await assert.rejects(commit.propose(["billing"], 2), NodeExistsError);
  await assert.rejects(commit.propose([], 2), TypeError);
  assert.deepEqual([await commit.abort(), await decided], ["abort", "abort"]);
  await zk.create("/other", "text");
  await assert.rejects(new TwoPhaseCommit(zk, "/other").vote("stock"), CodecError);
});

recipeTest("a vote that times out during an outage rejects, and aborts after the outage", async (context) => {
  const { server, zk, advance } = context;
  const decided = new TwoPhaseCommit(zk, PATH).propose(SITES, null);
  const site = new TwoPhaseCommit(await context.connect(), PATH);
  await site.proposal();
  const vote = site.vote("billing", { timeoutMs: 500 });
  await advance();
  server.pause();
  await assert.rejects(server.advanceUntil(vote), { name: "RequestTimeoutError", mayHaveHappened: true });
  server.resume();
  assert.equal(await server.advanceUntil(decided), "abort");
});

recipeTest("an abort that races with forget cannot contradict the decision", async ({ server, zk, connect }) => {
  const commit = new TwoPhaseCommit(zk, PATH);
  await Promise.all([commit.propose(["billing"], null), commit.proposal().then(() => commit.vote("billing"))]);
  const site = new TwoPhaseCommit(await connect(), PATH);
  const abortUntilForgotten = async (): Promise<void> => {
    for (;;) assert.equal(await site.abort(), "commit");
  };
  await server.advanceUntil(Promise.all([assert.rejects(abortUntilForgotten(), NotParticipantError), commit.forget()]));
  assert.equal(server.node(PATH), undefined);
});
