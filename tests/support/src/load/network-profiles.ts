/** The places where machines run. Site 0 is the most remote one. */
export const SITES = [0, 1, 2] as const;

export interface NetworkProfile {
  /** The longest round trip between two sites. */
  readonly roundTripMs: number;
  /** Returns the one-way delay between two sites, and the bandwidth of each connection if it is limited. */
  route(from: number, to: number): { readonly delayMs: number; readonly bytesPerMs?: number };
}

const RACK_ROUND_TRIP_MS = 0.25;

/** `nearMs` is the round trip between sites 1 and 2. `farMs` and `bytesPerMs` apply between either of them and site 0. */
function profile({ nearMs, farMs, ...limit }: { nearMs: number; farMs: number; bytesPerMs?: number }): NetworkProfile {
  const local = { delayMs: RACK_ROUND_TRIP_MS / 2 };
  const near = { delayMs: nearMs / 2 };
  const far = { delayMs: farMs / 2, ...limit };
  return {
    roundTripMs: farMs,
    route(from, to) {
      if (from === to) return local;
      return from === 0 || to === 0 ? far : near;
    },
  };
}

export const NETWORK_PROFILES = {
  rack: profile({ nearMs: RACK_ROUND_TRIP_MS, farMs: RACK_ROUND_TRIP_MS }),
  zones: profile({ nearMs: 2, farMs: 2 }),
  regions: profile({ nearMs: 60, farMs: 150 }),
  // At 2 Mbit/s, one megabyte queues for four seconds, so a test needs little data.
  narrow: profile({ nearMs: 20, farMs: 20, bytesPerMs: 256 }),
};

export type ProfileName = keyof typeof NETWORK_PROFILES;
