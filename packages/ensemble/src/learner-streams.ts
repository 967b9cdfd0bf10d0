/**
 * The connections of a server's learners: what comes by them goes into the machine that has these learners, and what that
 * says is to be done with a connection is done here. A leader has such connections, and a follower that serves observers.
 */

import { ProtocolError } from "@vivarium/jute";
import {
  copyOfPacket,
  type QuorumPacket,
  QuorumPacketType,
  readLearnerExtension,
  type Zxid,
  zxidCounter,
  zxidEpoch,
} from "@vivarium/protocol";
import type { ObserverLink } from "@vivarium/server";
import type { PacketStream } from "@vivarium/wire";
import type { LearnerCounts, Link, LinkInput, LinkOutput } from "@vivarium/zab";
import { assertDurableBeforeSent } from "./durable-before-sent.ts";
import type { PeerContext } from "./peer-context.ts";
import type { ReportedSessions } from "./reported-sessions.ts";
import type { TermWork } from "./term-work.ts";

/** What a machine can ask for that concerns a connection alone. */
export type StreamOutput = Exclude<LinkOutput, { type: "request" | "touch" | "revalidate" }>;

export interface LearnerStreamsOptions {
  readonly peer: PeerContext;
  readonly work: TermWork;
  /** The machine, in its driver. */
  input(input: LinkInput): void;
  counts(): LearnerCounts;
  /** Set for an observer master: the epoch in which an observer may be ahead of it. */
  readonly followedEpoch?: number;
  /** The links of the serving learners that take part in digest comparisons. */
  digestLinks(): readonly Link[];
  /** A DIGEST packet has come from one of them. The machine does not see it. @throws ProtocolError */
  digestReceived(link: Link, packet: QuorumPacket): void;
  /** A packet has come, and the machine is told next. */
  heard?(link: Link, packet: QuorumPacket): void;
  /** Told when a connection has ended. */
  readonly reported: Pick<ReportedSessions, "disconnected">;
}

/** For `MachineDriver`: a packet's data is borrowed until `onPacket` returns, so a packet that has to wait is copied. */
export function withOwnPacket<Input extends { readonly type: string; readonly packet?: QuorumPacket }>(
  input: Input,
): Input {
  return input.packet === undefined ? input : { ...input, packet: copyOfPacket(input.packet) };
}

export class LearnerStreams {
  readonly #options: LearnerStreamsOptions;
  readonly #streams = new Map<Link, PacketStream>();
  /** Introductions of observers that are ahead of this observer master, which is about to receive what they have. */
  readonly #early = new Map<Link, QuorumPacket>();
  #nextLink: Link = 1;
  /** Why there are no more. */
  #isOver: string | null = null;

  constructor(options: LearnerStreamsOptions) {
    this.#options = options;
  }

  connected(stream: PacketStream): void {
    if (this.#isOver !== null) return stream.close(this.#isOver);
    const { peer, input, heard, reported } = this.#options;
    const link = this.#nextLink++;
    // The machine watches for silence, and knows when it is no fault.
    stream.setReadTimeout(0);
    this.#streams.set(link, stream);
    let isIntroduced = false;
    stream.onPacket = (packet) => {
      if (packet.type === QuorumPacketType.DIGEST) return this.#digestReceived(link, packet);
      heard?.(link, packet);
      const isIntroduction =
        packet.type === QuorumPacketType.FOLLOWERINFO || packet.type === QuorumPacketType.OBSERVERINFO;
      if (isIntroduction && !isIntroduced) {
        isIntroduced = true;
        return this.#introduce(link, copyOfPacket(packet));
      }
      input({ type: "packet", link, packet });
    };
    stream.onClose = () => {
      this.#early.delete(link);
      if (this.#streams.delete(link)) input({ type: "disconnected", link });
      reported.disconnected(link, peer.ports.clock.monotonicMs());
    };
    input({ type: "connected", link });
  }

  /** Looks up where the learner can compare its history with ours, and then hands its introduction to the machine. */
  #introduce(link: Link, packet: QuorumPacket): void {
    const { peer, work, input, followedEpoch } = this.#options;
    let lastZxid: Zxid | undefined;
    try {
      lastZxid = readLearnerExtension(packet.data)?.history?.lastZxid;
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      return this.close(link, error.message);
    }
    if (lastZxid === undefined) return input({ type: "packet", link, packet });
    if (zxidEpoch(lastZxid) === followedEpoch && zxidCounter(lastZxid) > 0 && lastZxid > peer.committedLog.last) {
      this.#early.set(link, packet);
      return;
    }
    work.do(peer.marks.commonPoint(lastZxid), {
      done: (point) => {
        input({ type: "commonPoint", link, point });
        input({ type: "packet", link, packet });
      },
      failed: peer.fault,
    });
  }

  /** The committed log has grown: observers that were ahead may no longer be. */
  committed(): void {
    if (this.#early.size === 0) return;
    const early = [...this.#early];
    this.#early.clear();
    for (const [link, packet] of early) this.#introduce(link, packet);
  }

  #digestReceived(link: Link, packet: QuorumPacket): void {
    if (!this.#options.digestLinks().includes(link)) return this.close(link, "DIGEST is not expected now");
    try {
      this.#options.digestReceived(link, packet);
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      this.close(link, error.message);
    }
  }

  /** Sends a DIGEST packet to the learners that understand it. */
  broadcastDigest(packet: QuorumPacket): void {
    this.#send(this.#options.digestLinks(), packet);
  }

  /** The connection itself, which stands for whoever is at its other end; null when it is gone. */
  get(link: Link): PacketStream | null {
    return this.#streams.get(link) ?? null;
  }

  /** What the admin command `observers` tells of them. @param serverOf who is at the other end */
  figures(links: readonly Link[], serverOf: (link: Link) => number | undefined): ObserverLink[] {
    return links.flatMap((link) => {
      const stream = this.#streams.get(link);
      const serverId = serverOf(link);
      return stream === undefined || serverId === undefined ? [] : [{ serverId, ...stream.figures }];
    });
  }

  /** Leaves at once, in the middle of whatever this server is doing. */
  flush(): void {
    for (const stream of this.#streams.values()) stream.flush();
  }

  end(reason: string): void {
    this.#isOver = reason;
    for (const stream of this.#streams.values()) stream.close(reason);
  }

  perform(output: StreamOutput): void {
    switch (output.type) {
      case "send":
        this.#send(output.to, output.packet);
        // A failure detector counts from now: a pause of ours before the end of the turn must not be held against the learner.
        if (output.packet.type === QuorumPacketType.PING) this.flush();
        return;
      case "sendSnapshot":
        return this.#sendSnapshot(output.to);
      case "readLog":
        return this.#readLog(output);
      case "close":
        return this.close(output.link, output.reason);
      case "refuse":
        return this.#refuse(output.link, output.reason);
    }
  }

  #send(to: readonly Link[], packet: QuorumPacket): void {
    assertDurableBeforeSent(packet, this.#options.peer, zxidEpoch(packet.zxid));
    for (const link of to) this.#streams.get(link)?.send(packet);
    if (packet.type !== QuorumPacketType.DIFF && packet.type !== QuorumPacketType.TRUNC) return;
    const { stats } = this.#options.peer;
    stats.differencesSent++;
    stats.differencesUnderWay.add(this.#options.counts().differencesUnderWay);
  }

  close(link: Link, reason: string): void {
    const stream = this.#streams.get(link);
    if (stream === undefined) return;
    this.#options.peer.log.warn("closed the connection of a learner", { peer: stream.name, reason });
    stream.close(reason);
  }

  #refuse(link: Link, reason: string): void {
    this.#options.peer.alarms.error(
      "refused a server whose data is not this ensemble's. If the ensemble's data is right, run `vivarium repair` on that server, which keeps a copy of its files. An Apache or older server can still win the next election: stop it. See docs/cluster-identity.md",
      { reason },
    );
    this.#streams.get(link)?.close(reason);
  }

  #sendSnapshot(link: Link): void {
    const stream = this.#streams.get(link);
    if (stream === undefined) return;
    const { peer, work, input, counts } = this.#options;
    const { database, initLimit, config, stats } = peer;
    const source = database.tree.snapshotSource();
    stats.snapshotsSent++;
    stats.snapshotsUnderWay.add(counts().snapshotsUnderWay);
    work.do(stream.sendSnapshot(source, initLimit * config.tickTimeMs), {
      done: () => input({ type: "snapshotSent", link }),
      failed: (error) => stream.close(`the snapshot could not be sent: ${error.message}`),
    });
  }

  #readLog({ link, from, through }: { link: Link; from: Zxid; through: Zxid }): void {
    const { peer, work, input } = this.#options;
    work.do(peer.readLog(from, through), {
      done: (entries) => input({ type: "logRead", link, entries }),
      failed: () => input({ type: "logRead", link, entries: null }),
    });
  }
}
