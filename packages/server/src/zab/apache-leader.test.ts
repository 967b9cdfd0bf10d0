/**
 * Replays captured packets of an Apache leader to the Learner, which must send the same packets as Apache's learner
 * did.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { decode, int, Reader } from "@vivarium/core/jute";
import {
  QuorumPacket,
  QuorumPacketType,
  quorumPacketName,
  Role,
  readLearnerInfo,
  zxidEpoch,
} from "@vivarium/core/protocol";
import { CommittedLog } from "./committed-log.ts";
import { Learner } from "./learner.ts";
import type { LearnerInput } from "./learner-io.ts";

interface Connection {
  scene: string;
  port: string;
  dialer: number;
  acceptor: number;
  messages: { from: number; kind: string; hex?: string; scene?: string }[];
}

const file = new URL("../../../core/src/protocol/testdata/quorum-3.9.5.json", import.meta.url);
const connections = (JSON.parse(readFileSync(file, "utf8")) as Connection[]).filter(({ port }) => port === "quorum");

const packetOf = (text: string): QuorumPacket =>
  QuorumPacket.read(new Reader(new Uint8Array(Buffer.from(text, "hex"))));

/** The packet types that the learner originates. Others, such as REQUEST, come from its clients. */
const learnerPacketTypes: readonly number[] = [
  QuorumPacketType.FOLLOWERINFO,
  QuorumPacketType.OBSERVERINFO,
  QuorumPacketType.ACKEPOCH,
  QuorumPacketType.ACK,
];
const describePacket = ({ type, zxid }: QuorumPacket): string => `${quorumPacketName(type)} ${zxid.toString(16)}`;

function learnerFor(connection: Connection): Learner {
  const learnerMessages = connection.messages.filter(
    ({ from, hex }) => from === connection.dialer && hex !== undefined,
  );
  const info = packetOf(learnerMessages[0]?.hex as string);
  const ack = packetOf(learnerMessages[1]?.hex as string);
  const { serverid, configVersion } = readLearnerInfo(info.data as Uint8Array);
  const currentEpoch = decode(int, ack.data as Uint8Array);
  return new Learner({
    id: serverid,
    role: info.type === QuorumPacketType.OBSERVERINFO ? Role.observer : Role.participant,
    configVersion,
    tickTimeMs: 1000,
    initLimit: 10,
    syncLimit: 5,
    acceptedEpoch: zxidEpoch(info.zxid),
    currentEpoch,
    lastZxid: ack.zxid,
    committedLog: new CommittedLog(ack.zxid),
  });
}

/** Feeds the learner every packet that the leader sent. Disk operations complete immediately. */
function replay(connection: Connection): { sentPackets: string[]; isServing: boolean } {
  const learner = learnerFor(connection);
  const sentPackets: string[] = [];
  const step = (input: LearnerInput): void => {
    for (const output of learner.step(input, 0)) {
      switch (output.type) {
        case "send":
          if (learnerPacketTypes.includes(output.packet.type)) sentPackets.push(describePacket(output.packet));
          break;
        case "storeAcceptedEpoch":
          step({ type: "acceptedEpochStored", epoch: output.epoch });
          break;
        case "storeCurrentEpoch":
          step({ type: "currentEpochStored", epoch: output.epoch });
          break;
        case "truncate":
          step({ type: "truncated", zxid: output.zxid });
          break;
        case "storeSnapshot":
          step({ type: "snapshotStored", zxid: output.zxid });
          break;
        case "append":
          step({ type: "flushed", zxid: output.zxid });
          break;
        case "stepDown":
          assert.fail(output.reason);
      }
    }
  };
  step({ type: "start" });
  // The capture contains only the leader's SYNC responses, so issue the matching client request before each.
  for (const { from, kind, hex } of connection.messages) {
    if (from !== connection.acceptor || hex === undefined) continue;
    if (kind === "SYNC") step({ type: "sync", id: 1, data: new Uint8Array(0), authinfo: [] });
    if (kind === "snapshot") step({ type: "snapshotReceived" });
    else step({ type: "packet", packet: packetOf(hex) });
  }
  return { sentPackets, isServing: learner.isServing };
}

for (const [index, connection] of connections.entries()) {
  const recorded = connection.messages
    .filter(({ from, hex, kind }) => from === connection.dialer && hex !== undefined && kind !== "snapshot")
    .map(({ hex }) => packetOf(hex as string))
    .filter(({ type }) => learnerPacketTypes.includes(type));
  if (recorded.length < 2) continue;
  test(`connection ${index} of server ${connection.dialer}: ${connection.scene}`, () => {
    const { sentPackets, isServing } = replay(connection);
    assert.ok(isServing);
    // The capture may lack the last packets of a learner that was killed.
    assert.deepEqual(sentPackets.slice(0, recorded.length), recorded.map(describePacket));
  });
}
