import { ProtocolError, Reader } from "@vivarium/core/jute";
import { QuorumPacket } from "@vivarium/core/protocol";
import type { Machine } from "../environment/machine.ts";
import type { SimConnection } from "../environment/sim-connection.ts";
import type { SimNetwork } from "../environment/sim-network.ts";

export const QUORUM_PORT = 2888;

interface Gate {
  readonly from: string;
  readonly to: string;
  readonly matches: (packet: QuorumPacket) => boolean;
  readonly onHeld: (packet: QuorumPacket) => void;
}

/** Inspects the traffic between leader and learners, and holds it back starting at a chosen packet. */
export class PacketGate {
  readonly #network: SimNetwork;
  #gates: readonly Gate[] = [];

  constructor(network: SimNetwork) {
    this.#network = network;
  }

  /** Holds the next matching packet. `onHeld` must partition the network in that direction. */
  closeBefore(direction: { from: Machine; to: Machine }, matches: Gate["matches"], onHeld: Gate["onHeld"]): void {
    this.#gates = [...this.#gates, { from: direction.from.address, to: direction.to.address, matches, onHeld }];
    this.#network.deliveryFilter = (to, bytes) => this.#deliverableBytes(to, bytes);
  }

  /** Stops inspecting traffic. */
  open(): void {
    this.#gates = [];
    this.#network.deliveryFilter = null;
  }

  #deliverableBytes({ localAddress, localPort, remoteAddress, remotePort }: SimConnection, bytes: Uint8Array): number {
    if (localPort !== QUORUM_PORT && remotePort !== QUORUM_PORT) return bytes.length;
    const gates = this.#gates.filter(({ from, to }) => from === remoteAddress && to === localAddress);
    if (gates.length === 0) return bytes.length;
    for (const { packet, start } of packetsIn(bytes)) {
      const gate = gates.find(({ matches }) => matches(packet));
      if (gate === undefined) continue;
      this.#gates = this.#gates.filter((other) => other !== gate);
      gate.onHeld(packet);
      return start;
    }
    return bytes.length;
  }
}

/** Parses quorum packets, and stops at the first bytes that are not a packet, such as snapshot data. */
export function* packetsIn(bytes: Uint8Array): Generator<{ packet: QuorumPacket; start: number }> {
  const reader = new Reader(bytes);
  while (reader.remaining > 0) {
    const start = reader.offset;
    try {
      yield { packet: QuorumPacket.read(reader), start };
    } catch (error) {
      if (error instanceof ProtocolError) return;
      throw error;
    }
  }
}
