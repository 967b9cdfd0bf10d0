/** Collects digests and node counts from live members with four-letter words. */
import { setTimeout as delay } from "node:timers/promises";
import { fourLetterWord } from "@vivarium/client";
import type { ServerInfo } from "./query-servers.ts";

/** The state of one member's tree, as reported by that member. The maps are keyed by zxid. */
export interface MemberState {
  readonly server: ServerInfo;
  /** Whether it claimed to lead in every sample. */
  readonly leads: boolean;
  /** The lowest 48 bits of the tree's digest: from `hash` for every 128th zxid, and from `mntr` for the latest. */
  readonly digests: ReadonlyMap<number, bigint>;
  readonly nodeCounts: ReadonlyMap<number, number>;
}

/** The maximum number of attempts to sample all members at the same zxid. */
const MAX_SAMPLES = 6;
const SAMPLE_PAUSE_MS = 50;
const DIGEST_BITS = 48;

/**
 * Samples the serving members at about the same time. Repeats until all are at the same zxid, at most MAX_SAMPLES
 * times.
 */
export async function sampleMembers(servers: readonly ServerInfo[]): Promise<MemberState[]> {
  const samplers = servers.map((server) => new Sampler(server));
  for (let count = 1; count <= MAX_SAMPLES; count++) {
    const zxids = new Set(await Promise.all(samplers.map((sampler) => sampler.sample())));
    if (zxids.size === 1 && !zxids.has(undefined)) break;
    await delay(SAMPLE_PAUSE_MS);
  }
  await Promise.all(samplers.map((sampler) => sampler.readHistory()));
  return samplers;
}

class Sampler implements MemberState {
  readonly server: ServerInfo;
  leads = true;
  readonly digests = new Map<number, bigint>();
  readonly nodeCounts = new Map<number, number>();
  #previous = "";

  constructor(server: ServerInfo) {
    this.server = server;
  }

  /**
   * Records the member's current digest and node count. Returns its zxid if the zxid and the count are unchanged since
   * the previous sample.
   */
  async sample(): Promise<number | undefined> {
    const metrics = await this.#query("mntr");
    const digest = /^zk_tree_digest\t(\d+)$/m.exec(metrics)?.[1];
    const digestZxid = /^zk_tree_digest_zxid\t(\d+)$/m.exec(metrics)?.[1];
    if (digest !== undefined && digestZxid !== undefined) this.digests.set(Number(digestZxid), BigInt(digest));

    const status = await this.#query("srvr");
    this.leads &&= /^Mode: (leader|standalone)$/m.test(status);
    const hex = /^Zxid: 0x([0-9a-f]+)$/m.exec(status)?.[1];
    const count = /^Node count: (\d+)$/m.exec(status)?.[1];
    // Apache reads the zxid and the count at different times, so they belong together only if neither changes.
    const isStable = this.#previous === `${hex} ${count}`;
    this.#previous = `${hex} ${count}`;
    if (hex === undefined || count === undefined || !isStable) return undefined;
    const zxid = Number.parseInt(hex, 16);
    this.nodeCounts.set(zxid, Number(count));
    return zxid;
  }

  async readHistory(): Promise<void> {
    for (const [, hex = "", digest = ""] of (await this.#query("hash")).matchAll(/^([0-9a-f]+): (-?\d+)$/gm)) {
      const zxid = Number.parseInt(hex, 16);
      if (!this.digests.has(zxid)) this.digests.set(zxid, BigInt.asUintN(DIGEST_BITS, BigInt(digest)));
    }
  }

  /** Sends a four-letter word. Returns "" if the member does not respond; it is then reported as not compared. */
  async #query(word: "mntr" | "srvr" | "hash"): Promise<string> {
    const { view, refused, queryOptions } = this.server;
    if (view.client === null || refused.includes(word)) return "";
    return fourLetterWord(view.client, word, queryOptions).catch(() => "");
  }
}
