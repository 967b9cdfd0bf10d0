/** Tests the comparison of histories at a transaction that members have logged with different bytes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { encode, Writer } from "@vivarium/core/jute";
import {
  Capability,
  LearnerInfo,
  makeZxid,
  type QuorumExtension,
  QuorumPacket,
  QuorumPacketType,
  quorumPacket,
  readLeaderExtension,
  TXN_HEADER_BYTES,
  TxnHeader,
  withExtension,
} from "@vivarium/core/protocol";
import { PacketReader } from "../../quorum-transport/index.ts";
import { adler32, writeLogHeader, writeRecord, writeRefusal } from "../../storage/index.ts";
import { FAILED_MULTI, TXN_FORMS, type TxnForms } from "../../storage/testing/txn-forms.ts";
import { remove, VERSION_2, write } from "../testing/damaged-files.ts";
import { Ensemble, type EnsembleOptions } from "../testing/ensemble.ts";
import { type Member, QUORUM_PORT } from "../testing/member.ts";
import { runStandalone } from "../testing/run-standalone.ts";

const zxidAt = (counter: number) => makeZxid(1, counter);
const isRefused = (member: Member): boolean => /has refused this server/.test(member.peer.status().outOfService ?? "");

function entry(counter: number, { type, bodies }: TxnForms, form: 0 | 1, time = 1): Uint8Array {
  return Buffer.concat([
    encode(TxnHeader, { clientId: 1n, cxid: counter, zxid: zxidAt(counter), time, type }),
    bodies[form],
  ]);
}

function failedWrite(counter: number): Uint8Array {
  const body = Uint8Array.of(255, 255, 255, 155);
  return entry(counter, { type: -1, bodies: [body, body] }, 0);
}

/** An ensemble whose members have logged these entries in epoch 1, and have none of Vivarium's own files. */
async function ensembleWith(logOf: (id: number) => Uint8Array[], options: EnsembleOptions = {}): Promise<Ensemble> {
  const ensemble = new Ensemble(options);
  for (const member of ensemble.members) {
    const log = new Writer();
    writeLogHeader(log);
    for (const logged of logOf(member.id)) writeRecord(log, logged);
    // A standalone server without clients leaves an empty snapshot.
    await runStandalone(ensemble, member, async () => {});
    remove(member, /^(?!snapshot)/);
    member.disk.setContent(`${VERSION_2}/log.100000001`, log.copy());
    for (const name of ["acceptedEpoch", "currentEpoch"]) await member.write(`${VERSION_2}/${name}`, "1");
  }
  return ensemble;
}

/** Starts the members, and `late` only after the others have committed a write. */
async function startLast(ensemble: Ensemble, late: Member): Promise<void> {
  for (const member of ensemble.members) if (member !== late) await member.start();
  await ensemble.waitUntilServing();
  await write(ensemble, ["/later"]);
  await late.start();
}

for (const [name, forms] of Object.entries(TXN_FORMS)) {
  for (const form of [0, 1] as const) {
    test(`a member that has logged ${name} in form ${form}, unlike the others, is no fork`, async () => {
      const ensemble = await ensembleWith((id) => [failedWrite(1), entry(2, forms, id === 1 ? form : form ? 0 : 1)]);
      await startLast(ensemble, ensemble.member(1));
      await ensemble.waitUntilServing();
      await ensemble.end();
    });
  }
}

test("an observer master admits an observer that has logged a failed multi in another form", async () => {
  const options = { observers: 1, settings: { observerMasterPort: 2191 } };
  const ensemble = await ensembleWith((id) => [failedWrite(1), entry(2, FAILED_MULTI, id === 4 ? 1 : 0)], options);
  await startLast(ensemble, ensemble.member(4));
  await ensemble.assertConverged();
  await ensemble.end();
});

const FORK_REASON = "has a different transaction than the leader at zxid 0x100000002";

const refusals = [
  { name: "a failed multi", reason: FORK_REASON },
  { name: "another reason", reason: "has cluster ID a, but the cluster's ID is b" },
];

for (const { name, reason } of refusals) {
  for (const isFork of [false, true]) {
    test(`a member that was refused for ${name} ${isFork ? "stays refused if it is a fork" : "is admitted"}`, async () => {
      const own = entry(2, FAILED_MULTI, 1, isFork ? 2 : 1);
      const ensemble = await ensembleWith((id) => [failedWrite(1), id === 1 ? own : entry(2, FAILED_MULTI, 0)]);
      const member = ensemble.member(1);
      const refusal = { lastZxid: zxidAt(2), currentEpoch: 1, reason };
      await ensemble.clock.runUntil(writeRefusal(member.disk, VERSION_2, refusal));
      await startLast(ensemble, member);
      await ensemble.run(10_000);
      assert.deepEqual([member.role, isRefused(member)], isFork ? [null, true] : ["follower", false]);
      await ensemble.end();
    });
  }
}

test("a fork that ends in a failed multi is refused", async () => {
  const ensemble = await ensembleWith((id) => [failedWrite(1), entry(2, FAILED_MULTI, 0, id === 1 ? 2 : 1)]);
  await startLast(ensemble, ensemble.member(1));
  await ensemble.until("the fork is refused", () => isRefused(ensemble.member(1)));
  await ensemble.end();
});

/** Connects to the leader as server 1, and returns the extension of its LEADERINFO. */
async function leaderInfoFor(ensemble: Ensemble, extension: QuorumExtension): Promise<QuorumExtension | null> {
  const connection = ensemble.network
    .host(ensemble.member(1).host)
    .connect({ host: ensemble.leader.host, port: QUORUM_PORT });
  const info = withExtension(
    encode(LearnerInfo, { serverid: 1, protocolVersion: 0x10000, configVersion: 0 }),
    extension,
  );
  const reader = new PacketReader(1 << 20);
  connection.onConnect = () =>
    void connection.write(encode(QuorumPacket, quorumPacket(QuorumPacketType.FOLLOWERINFO, zxidAt(0), info)));
  connection.onData = (chunk) => reader.append(chunk);
  await ensemble.run(100);
  return readLeaderExtension(reader.next()?.data ?? null);
}

test("a leader sends the checksum of only the header of a failed multi", async () => {
  const last = entry(2, FAILED_MULTI, 0);
  const ensemble = await ensembleWith(() => [failedWrite(1), last]);
  for (const id of [2, 3]) await ensemble.member(id).start();
  await ensemble.waitUntilServing();
  const capabilities = Capability.clusterIdentity;
  const leader = await leaderInfoFor(ensemble, { capabilities, history: { currentEpoch: 1, lastZxid: zxidAt(2) } });
  assert.deepEqual(leader?.commonPoint, {
    zxid: zxidAt(2),
    checksum: adler32(last, 0, TXN_HEADER_BYTES) | 0,
    isLast: true,
  });
  await ensemble.end();
});
