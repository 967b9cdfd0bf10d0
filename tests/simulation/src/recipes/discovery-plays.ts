/** What processes say of themselves, and what they are told: nothing old comes back. */
import { json } from "@vivarium/client";
import { zxidHex } from "@vivarium/core/protocol";
import { Configuration, ServiceDiscovery } from "@vivarium/recipes";
import type { Truth } from "../checkers/truth.ts";
import { violation } from "../checkers/violation.ts";
import { someTimeout } from "./holders.ts";
import type { Play, Player } from "./play.ts";

const SERVICES = "/play/services";
const GONE = "gone ";

export const discovery: Play = {
  play: async (player) => {
    const { zk, dice, name, note, sleep } = player;
    const id = `${name}-${dice.int(2 ** 31)}`;
    const options = { timeoutMs: someTimeout(player) };
    const registration = await new ServiceDiscovery<number>(zk, SERVICES).register(
      { name: "api", id, payload: 0 },
      options,
    );
    try {
      for (let payload = dice.between(0, 3); payload > 0; payload--) {
        await sleep(dice.ms(0, 200));
        await registration.update({ payload: (registration.instance.payload ?? 0) + 1 }, options);
      }
      if (dice.chance(0.2)) {
        // It comes back, once a second at most.
        await zk.delete(`${SERVICES}/api/${id}`);
        await sleep(dice.ms(0, 1500));
      }
    } finally {
      await registration.close();
      if (zk.state === "connected") note(`${GONE}${SERVICES}/api/${id}`);
    }
  },
  check: (truth, notes) => {
    const last = new Map<string, number>();
    for (const { zxid, effects } of truth.history) {
      for (const effect of effects) {
        if (!effect.path.startsWith(`${SERVICES}/api/`) || effect.kind === "delete") continue;
        const { payload } = JSON.parse(effect.data) as { payload: number };
        const before = last.get(effect.path) ?? 0;
        const what = `0x${zxidHex(zxid)} says ${payload} of ${effect.path}, after ${before}`;
        if (payload < before) truth.report(violation("nothing old is said again", what, effect.path));
        last.set(effect.path, payload);
      }
    }
    for (const promise of notes) {
      const path = promise.slice(GONE.length);
      if (!promise.startsWith(GONE) || !truth.model.nodes.has(path)) continue;
      truth.report(violation("what was closed stays gone", `${path} is there again`, path));
    }
  },
};

const CONFIG = "/play/config";
const TOLD = "configured ";
const MADE = "made ";
const LONGEST_MS = 2000;

async function follow({ zk, dice, sleep, note }: Player, config: Configuration<number>): Promise<void> {
  const tell = (): void => note(`${TOLD}${config.zxid} ${config.value}`);
  config.onChange(tell);
  try {
    await config.ready({ timeoutMs: LONGEST_MS });
    tell();
    if (zk.state === "connected") await sleep(dice.ms(0, LONGEST_MS));
  } finally {
    void config.close();
  }
}

/** With rollouts to all or to nobody everybody must have the same value. */
function configuredAt({ model }: Truth, zxid: number): number {
  const dataOf = (path: string) => model.states(path).findLast(({ from }) => from <= zxid)?.node?.data;
  const [percent, value] = dataOf(`${CONFIG}/rollout`)?.split(" ") ?? [];
  return Number(percent === "100" ? value : (dataOf(CONFIG) ?? 0));
}

export const configuration: Play = {
  play: async (player) => {
    const { zk, dice, note } = player;
    const config = new Configuration<number>(zk, CONFIG, { codec: json<number>(), initial: 0, unit: "any" });
    if (dice.chance(0.4)) return follow(player, config);
    const timeoutMs = someTimeout(player);
    // No other is the same.
    const value = 1 + dice.int(2 ** 31);
    const percent = dice.pick([0, 100]);
    const isForAll = dice.chance(0.5);
    await (isForAll ? config.set(value, { timeoutMs }) : config.rollOut(value, { percent, timeoutMs }));
    if (isForAll || percent === 100) note(`${MADE}${value}`);
  },
  check: (truth, notes) => {
    const ever = new Set(truth.history.map(({ zxid }) => configuredAt(truth, zxid)));
    for (const promise of notes) {
      if (!promise.startsWith(MADE) || ever.has(Number(promise.slice(MADE.length)))) continue;
      truth.report(violation("what was set counts", `${promise}, and nobody ever had it`, CONFIG));
    }
    for (const promise of notes) {
      if (!promise.startsWith(TOLD)) continue;
      const [zxid = 0, value = 0] = promise.slice(TOLD.length).split(" ").map(Number);
      const expected = configuredAt(truth, zxid);
      const what = `at 0x${zxidHex(zxid)} it is ${expected}, and somebody was told ${value}`;
      if (value !== expected) truth.report(violation("everybody has the value of the configuration", what, CONFIG));
    }
  },
};
