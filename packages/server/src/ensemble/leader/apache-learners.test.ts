/**
 * Learners that forward requests as Apache ZooKeeper does: without limits on their size or their identities, and
 * expecting the answers in the order of the requests. See docs/internals/apache-peers.md.
 */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setInternalSizes } from "@vivarium/core/base";
import { encode, int, Reader } from "@vivarium/core/jute";
import {
  type BorrowedPacket,
  ErrorCode,
  ForwardedRequestHeader,
  type Id,
  MAX_IDENTITIES,
  OpCode,
  QuorumPacketType,
  quorumPacket,
  readTxn,
  zxidEpoch,
} from "@vivarium/core/protocol";
import { closeSession, create, createBody, multi, type Request, raw, setData, sync } from "@vivarium/test-support";
import { Ensemble } from "../testing/ensemble.ts";
import { FakeLearner } from "../testing/fake-learner.ts";
import { type Member, QUORUM_PORT, type Settings } from "../testing/member.ts";

const OBSERVER_MASTER_PORT = 2191;
const SESSION_ID = 0x7700_0000_0000_0001n;
const BUDGET_BYTES = 1 << 20;
const SMALL_BUDGET = { bufferMemoryLimit: BUDGET_BYTES, "jute.maxbuffer": 65_536 };
const ROLES = ["follower", "observer of the leader", "observer of a follower"] as const;
type Role = (typeof ROLES)[number];

/** A learner with one client session. It records the answers to that session's requests. */
class ApacheLearner {
  /** "sync", or the error code of a write. */
  readonly answers: (number | "sync")[] = [];
  readonly #ensemble: Ensemble;
  readonly #fake: FakeLearner;
  readonly #proposals: Uint8Array[] = [];
  /** The forwarded requests that have no answer yet: "sync", or the cxid of a write. */
  readonly #waiting: (number | "sync")[] = [];
  #cxid = 0;

  constructor(ensemble: Ensemble, role: Role) {
    const isRelayed = role === "observer of a follower";
    const { host, tree } = isRelayed ? (ensemble.followers[0] as Member) : ensemble.leader;
    const port = isRelayed ? OBSERVER_MASTER_PORT : QUORUM_PORT;
    this.#ensemble = ensemble;
    this.#fake = new FakeLearner(ensemble.network.host("10.0.7.7").connect({ host, port }), {
      id: role === "follower" ? 1 : 9,
      isObserver: role !== "follower",
      lastZxid: tree.lastProcessedZxid,
      currentEpoch: zxidEpoch(tree.lastProcessedZxid),
      onPacket: (packet) => this.#receive(packet),
    });
  }

  get isActive(): boolean {
    return this.#fake.isActive;
  }

  #receive({ type, zxid, data }: BorrowedPacket): void {
    if (type === QuorumPacketType.PING) this.#fake.send(quorumPacket(type, zxid, new Uint8Array(0)));
    else if (type === QuorumPacketType.SYNC) this.#answer("sync", "sync");
    else if (type === QuorumPacketType.INFORM) this.#commit(data as Uint8Array);
    else if (type === QuorumPacketType.COMMIT) this.#commit(this.#proposals.shift() as Uint8Array);
    else if (type === QuorumPacketType.PROPOSAL) {
      this.#proposals.push(Uint8Array.from(data as Uint8Array));
      this.#fake.send(quorumPacket(QuorumPacketType.ACK, zxid));
    }
  }

  #commit(entry: Uint8Array): void {
    const { header, body } = readTxn(new Reader(entry));
    if (header.clientId === SESSION_ID) this.#answer(header.cxid, body.type === OpCode.error ? body.err : ErrorCode.OK);
  }

  /** Like Apache's CommitProcessor, this matches only the oldest request. */
  #answer(request: number | "sync", answer: number | "sync"): void {
    if (this.#waiting[0] !== request) return;
    this.#waiting.shift();
    this.answers.push(answer);
  }

  /** Forwards the requests at once, and returns their answers. */
  async forward(requests: readonly Request[], authinfo: readonly Id[] = [], whileWaiting = (): void => {}) {
    const packets = requests.map(({ type, record }) => {
      const header = { sessionId: SESSION_ID, cxid: this.#cxid++, type };
      this.#waiting.push(type === OpCode.sync ? "sync" : header.cxid);
      const data = Buffer.concat([encode(ForwardedRequestHeader, header), record]);
      return { ...quorumPacket(QuorumPacketType.REQUEST, -1, data), authinfo };
    });
    this.#fake.send(...packets);
    const isAnswered = (): boolean => {
      whileWaiting();
      return this.#waiting.length === 0;
    };
    await this.#ensemble.until("every request is answered in order", isAnswered, 5000);
    return this.answers.splice(0);
  }
}

const createSession = raw(OpCode.createSession, encode(int, 20_000));

async function start(t: TestContext, role: Role, settings: Settings = {}) {
  const port = role === "observer of a follower" ? { observerMasterPort: OBSERVER_MASTER_PORT } : {};
  const ensemble = await Ensemble.start({ latencyMs: 1, settings: { ...port, ...settings } });
  t.after(() => ensemble.end());
  if (role === "follower") await ensemble.member(1).kill();
  await (await ensemble.client(ensemble.leader)).call(create("/n"));
  await ensemble.run(300);
  const learner = new ApacheLearner(ensemble, role);
  await ensemble.until("the learner is active", () => learner.isActive);
  assert.deepEqual(await learner.forward([createSession]), [ErrorCode.OK]);
  return { ensemble, learner };
}

const identities = (count: number, name = "u"): Id[] =>
  Array.from({ length: count }, (_, index) => ({ scheme: "digest", id: `${name}${index}:x` }));

for (const role of ROLES) {
  test(`an Apache ${role} gets the answers to syncs and writes in the order of its requests`, async (t) => {
    const { learner } = await start(t, role);
    const answers = await learner.forward([sync("/"), sync("/"), setData("/n", "1"), sync("/"), create("/n")]);
    assert.deepEqual(answers, ["sync", "sync", ErrorCode.OK, "sync", ErrorCode.NODEEXISTS]);
  });

  test(`an Apache ${role} gets the answer to a sync in order while a large transaction is applied`, async (t) => {
    setInternalSizes({ whileBusyCount: 2 });
    t.after(() => setInternalSizes({}));
    const { learner } = await start(t, role);
    const large = multi(...Array.from({ length: 20 }, (_, i) => ({ type: OpCode.create, ...createBody(`/n/${i}`) })));
    const answers = await learner.forward([large, sync("/"), setData("/n", "1")]);
    assert.deepEqual(answers, [ErrorCode.OK, "sync", ErrorCode.OK]);
  });

  for (const [description, authinfo] of Object.entries({
    "too many": identities(MAX_IDENTITIES + 1),
    "too long": identities(3, "u".repeat(500_000)),
  })) {
    test(`an Apache ${role} stays connected if a client's identities are ${description}, and only writes fail`, async (t) => {
      const { ensemble, learner } = await start(t, role);
      const refusal = role === "observer of a follower" ? ErrorCode.BADARGUMENTS : ErrorCode.AUTHFAILED;
      assert.deepEqual(await learner.forward([create("/refused"), sync("/")], authinfo), [refusal, "sync"]);
      assert.deepEqual(await learner.forward([create("/refused")], identities(MAX_IDENTITIES)), [ErrorCode.OK]);
      assert.deepEqual(await learner.forward([closeSession], authinfo), [ErrorCode.OK]);
      assert.ok(!ensemble.leader.tree.sessions.has(SESSION_ID));
    });
  }

  const authAcl = [{ perms: 31, id: { scheme: "auth", id: "" } }];
  for (const [description, write, authinfo] of [
    ["large writes", () => setData("/n", "x".repeat(40_000)), []],
    ["small writes that grow", (i: number) => create(`/n/${i}`, { acl: authAcl }), identities(100, "u".repeat(100))],
  ] as const) {
    test(`the leader refuses the excess of ${description} from an Apache ${role}, and answers each`, async (t) => {
      const { ensemble, learner } = await start(t, role, SMALL_BUDGET);
      const { leader } = ensemble;
      for (const member of ensemble.up) member.disk.syncDelayMs = 50;
      const writes = Array.from({ length: 100 }, (_, i) => write(i));
      let peakBytes = 0;
      const answers = await learner.forward([...writes, sync("/"), closeSession], authinfo, () => {
        peakBytes = Math.max(peakBytes, leader.peer.status().budget.usedBytesOf("replication"));
      });
      assert.deepEqual(answers.splice(-2), ["sync", ErrorCode.OK]);
      assert.deepEqual(new Set(answers), new Set([ErrorCode.OK, ErrorCode.THROTTLEDOP]));
      assert.ok(peakBytes < 3 * BUDGET_BYTES, `${peakBytes} bytes`);
      assert.deepEqual(await learner.forward([createSession, write(100)], authinfo), [ErrorCode.OK, ErrorCode.OK]);
    });
  }
}

test("a flood from an Apache follower fails neither its small writes nor the writes of Vivarium members", async (t) => {
  const { ensemble, learner } = await start(t, "follower", SMALL_BUDGET);
  const large = setData("/n", "x".repeat(40_000));
  const clients = [await ensemble.client(ensemble.leader), await ensemble.client(ensemble.member(2))];
  for (const member of ensemble.up) member.disk.syncDelayMs = 50;
  const flood = learner.forward([...Array<Request>(50).fill(large), setData("/n", "small")]);
  const xids = clients.map((client) => client.send(large));
  assert.deepEqual((await flood).slice(-2), [ErrorCode.THROTTLEDOP, ErrorCode.OK]);
  const errors = () => clients.map((client, index) => client.replyTo(xids[index] as number)?.err);
  await ensemble.until("the other writes are answered", () => !errors().includes(undefined));
  assert.deepEqual(errors(), [ErrorCode.OK, ErrorCode.OK]);
});
