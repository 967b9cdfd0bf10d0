import { json } from "@vivarium/client";
import { Configuration, FeatureFlags } from "../../index.ts";
import { type AnyEntry, defineEntry, drain, loop } from "../entry.ts";
import { followTree } from "../sweep/requirements.ts";
import { cacheMethods } from "./caches.ts";

const configuration = defineEntry<Configuration<number>>({
  name: "Configuration",
  create: (zk, path, options) => new Configuration(zk, path, { codec: json<number>(), initial: 0, ...options }),
  methods: {
    ...cacheMethods(),
    set: (config) => (options) => config.set(1, options),
    rollOut: (config) => (options) => config.rollOut(1, { percent: 10, ...options }),
    values: loop((config) => (options) => drain(config.values(options))),
  },
  async use(config, { wait, nextNumber }) {
    const written = nextNumber();
    await config.start(wait);
    await config.set(written, wait);
    for await (const value of config.values(wait)) if (value === written) break;
  },
  busy: {
    set(context) {
      const { self, workers, path, wait, write, dataOf } = context;
      const numberOf = (token: string): number => Number(token.slice(1, -1));
      followTree(context, self.recipe, { view: () => self.recipe.value, tree: () => Number(dataOf(path)) });
      for (const worker of workers) {
        worker.repeat("set", () =>
          write(
            (token) => worker.recipe.set(numberOf(token), wait),
            (token) => Number(dataOf(path)) === numberOf(token),
          ),
        );
      }
    },
  },
  callbacks: {
    subscribe: async (config, listener) => {
      config.subscribe(listener);
      await config.set(1);
    },
  },
  invalidCalls: {
    "no codec": (_, { create }) => create({ codec: undefined }),
    "a percentage instead of options": (config) => config.rollOut(1, 10 as never),
    "a percentage that is a string": (config) => config.rollOut(1, { percent: "10" as never }),
    "no unit": (config) => config.valueFor(undefined as never),
  },
});

const featureFlags = defineEntry<FeatureFlags<"dark">>({
  name: "FeatureFlags",
  create: (zk, path, options) => new FeatureFlags(zk, path, { dark: false }, options),
  methods: {
    ...cacheMethods(),
    set: (flags) => (options) => flags.set("dark", true, options),
  },
  async use(flags, { wait, nextNumber }) {
    const user = `user-${nextNumber()}`;
    await flags.start(wait);
    await flags.set("dark", { on: [user] }, wait);
    for await (const isOn of flags.select(() => flags.isOn("dark", user)).values(wait)) if (isOn) break;
  },
  busy: {
    set(context) {
      const { self, workers, path, wait, write, dataOf } = context;
      const users: string[] = [];
      const isListed = (user: string): boolean => dataOf(`${path}/dark`).includes(user);
      followTree(context, self.recipe, {
        view: () => users.filter((user) => self.recipe.isOn("dark", user)),
        tree: () => users.filter(isListed),
      });
      for (const worker of workers) {
        const turnOn = (user: string): Promise<void> => {
          users.push(user);
          return worker.recipe.set("dark", { on: [user] }, wait);
        };
        worker.repeat("set", () => write(turnOn, isListed));
      }
    },
  },
  invalidCalls: {
    "no defaults": (_, { zk, path }) => new FeatureFlags(zk, path, undefined as never),
    "an invalid default": (_, { zk, path }) => new FeatureFlags(zk, path, { dark: "on" as never }),
    "an unknown flag": (flags) => flags.set("constructor" as never, true),
    "a unit that is a number": (flags) => flags.isOn("dark", 17 as never),
  },
});

export const CONFIGURATION: readonly AnyEntry[] = [configuration, featureFlags];
