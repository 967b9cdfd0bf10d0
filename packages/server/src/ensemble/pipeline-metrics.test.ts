/** Checks the metrics of the request pipeline against a known sequence of requests, in virtual time. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { closeSession, create, getData, setData } from "@vivarium/test-support";
import { monitorLines } from "../four-letter-words/index.ts";
import { Ensemble } from "./testing/ensemble.ts";
import type { Member } from "./testing/member.ts";

function metricsOf(member: Member): Map<string, unknown> {
  return new Map([...monitorLines(member.peer.status())].map(({ name, value }) => [name, value]));
}

function assertMetrics(member: Member, expected: Record<string, number>): void {
  const metrics = metricsOf(member);
  assert.deepEqual(Object.fromEntries(Object.keys(expected).map((name) => [name, metrics.get(name)])), expected);
}

function resetMetrics(ensemble: Ensemble): void {
  for (const member of ensemble.members) member.peer.status().stats.reset();
}

for (const role of ["leader", "follower"] as const) {
  const memberOf = (ensemble: Ensemble) => (role === "leader" ? ensemble.leader : (ensemble.followers[0] as Member));

  test(`the pipeline metrics count the requests of a ${role}'s client`, async (t) => {
    const ensemble = await Ensemble.start();
    t.after(() => ensemble.end());
    const member = memberOf(ensemble);
    const client = await ensemble.client(member);
    await ensemble.run(500);
    resetMetrics(ensemble);
    // The first read is answered at once. The other two wait for the create.
    client.sendBatch(getData("/"), create("/a"), getData("/a"), getData("/a"), setData("/a", "x"));
    await ensemble.run(500);

    assertMetrics(member, {
      sum_read_commit_proc_issued: 1,
      cnt_requests_in_session_queue: 4,
      max_requests_in_session_queue: 4,
      max_pending_session_queue_size: 1,
      max_write_commit_proc_req_queued: 2,
      max_read_commit_proc_req_queued: 2,
      sum_session_queues_drained: 2,
      cnt_reads_after_write_in_session_queue: 2,
      sum_reads_after_write_in_session_queue: 2,
      sum_reads_issued_from_session_queue: 2,
    });
    assertMetrics(ensemble.leader, {
      prep_processor_request_queued: 2,
      cnt_prep_processor_queue_size: role === "leader" ? 0 : 2,
      // A create also changes the parent.
      outstanding_changes_queued: 3,
      outstanding_changes_removed: 3,
      [`cnt_${role === "leader" ? "server" : "local"}_write_committed_time_ms`]: 0,
    });
    for (const each of ensemble.members)
      assertMetrics(each, {
        request_commit_queued: 2,
        sum_write_commit_proc_issued: 2,
        cnt_proposal_ack_creation_latency: 2,
      });
    // Each follower receives two proposals and their commits, besides pings.
    for (const { id } of ensemble.followers)
      assert.ok(Number(metricsOf(ensemble.leader).get(`sum_${id}_learner_handler_qp_size`)) >= 4);
  });

  test(`requests of a connection that closes leave the session queues of a ${role}`, async (t) => {
    const ensemble = await Ensemble.start();
    t.after(() => ensemble.end());
    const member = memberOf(ensemble);
    const [leaving, staying] = [await ensemble.client(member), await ensemble.client(member)];
    leaving.sendBatch(create("/a"), getData("/a"), { ...getData("/a"), type: 999 });
    await ensemble.run(500);
    assert.ok(leaving.isClosed);
    resetMetrics(ensemble);
    staying.sendBatch(create("/b"));
    await ensemble.run(500);
    assertMetrics(member, {
      max_pending_session_queue_size: 1,
      max_write_commit_proc_req_queued: 1,
      max_read_commit_proc_req_queued: 0,
    });
  });
}

test("each stage is timed where it runs", async (t) => {
  const ensemble = await Ensemble.start({ observers: 1, settings: { observerMasterPort: 2191 } });
  t.after(() => ensemble.end());
  const { leader } = ensemble;
  const follower = ensemble.member(ensemble.member(4).peer.status().ensemble?.masterId ?? 0);
  // Every clock read now takes time, so a measured duration is above 0.
  for (const member of [leader, follower]) member.slowDown();
  for (const member of [leader, follower]) {
    const client = await ensemble.client(member);
    client.sendBatch(create(`/${member.id}`), getData("/"), closeSession);
    await ensemble.run(500);
  }
  const everywhere = `commit_process_time write_final_proc_time_ms read_final_proc_time_ms local_write_committed_time_ms
    server_write_committed_time_ms`.split(/\s+/);
  const leaderOnly = `prep_process_time close_session_prep_time proposal_process_time
    ${follower.id}_learner_handler_qp_time_ms`.split(/\s+/);
  const untimed = (member: Member, names: string[]) =>
    names.filter((name) => !(Number(metricsOf(member).get(`avg_${name}`)) > 0));
  assert.deepEqual(untimed(leader, [...everywhere, ...leaderOnly]), []);
  assert.deepEqual(untimed(follower, [...everywhere, "om_commit_process_time_ms", ...leaderOnly]), leaderOnly);
});
