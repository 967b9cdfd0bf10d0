import assert from "node:assert/strict";
import { NoInstanceError, ServiceDiscovery, type ServiceProvider, type ServiceRegistration } from "../../index.ts";
import { type AnyEntry, type Context, cleanUp, defineEntry, type Entry } from "../entry.ts";
import type { BusyContext } from "../sweep/busy-context.ts";
import { followTree } from "../sweep/requirements.ts";

function updatePayload(
  { path, wait, write, dataOf }: BusyContext<unknown>,
  registration: ServiceRegistration<unknown>,
) {
  return write(
    (token) => registration.update({ payload: { token } }, wait),
    (token) => dataOf(`${path}/api/${registration.instance.id}`).includes(token),
  );
}

function stayRegistered(context: BusyContext<ServiceDiscovery>): void {
  for (const worker of context.workers) {
    const node = `${context.path}/api/${worker.name}`;
    const isOwned = (): boolean => context.server.node(node)?.stat.ephemeralOwner === worker.zk.session.id;
    context.eventually(`${node} belongs to the current session`, isOwned);
    worker.keepOpen(
      "the registration",
      () => worker.recipe.register({ name: "api", id: worker.name }),
      (registration) => worker.repeat("update", () => updatePayload(context, registration)),
    );
  }
}

/** A static registration gives up a node that another client has replaced, so each step registers again. */
function registerRepeatedly(context: BusyContext<ServiceDiscovery>): void {
  for (const worker of context.workers) {
    worker.repeat("register and update", async () => {
      const instance = { name: "api", id: worker.name, serviceType: "STATIC" } as const;
      const registration = await context.storing(worker.recipe.register(instance, context.wait));
      await updatePayload(context, registration).finally(() => registration.close());
    });
  }
}

const discoveryEntry = (name: string, serviceType: "DYNAMIC" | "STATIC", rest: Partial<Entry<ServiceDiscovery>>) =>
  defineEntry<ServiceDiscovery>({
    ...rest,
    name,
    create: (zk, path, options) => new ServiceDiscovery(zk, path, options),
    methods: {
      ...rest.methods,
      register: (discovery) => (options) => discovery.register({ name: "api", serviceType }, options),
      "ServiceRegistration.update": async (discovery, { own }) => {
        const registration = own(await discovery.register({ name: "api", serviceType }));
        return (options) => registration.update({ port: 1 }, options);
      },
      "ServiceRegistration.close": cleanUp(async (discovery, { own }) => {
        const registration = own(await discovery.register({ name: "api", serviceType }));
        return (options) => registration.close(options);
      }),
    },
    async use(discovery, { wait, own }) {
      const registration = own(await discovery.register({ name: "api", serviceType }, wait));
      await registration.update({ port: 1 }, wait);
    },
    busy: { register: serviceType === "STATIC" ? registerRepeatedly : stayRegistered },
    async assertEffect({ create, other }) {
      assert.deepEqual(await create({}, other).instances("api"), []);
    },
  });

const dynamicInstances = discoveryEntry("ServiceDiscovery", "DYNAMIC", {
  methods: {
    names: (discovery) => (options) => discovery.names(options),
    instances: (discovery) => (options) => discovery.instances("api", options),
  },
  invalidCalls: {
    "a name in place of the instance": (discovery) => discovery.register("api" as never),
    "an instance without a name": (discovery) => discovery.register({} as never),
    "an unknown field": (discovery) => discovery.register({ name: "api", host: "a" } as never),
    "a port that is a string": (discovery) => discovery.register({ name: "api", port: "80" as never }),
    "an unknown service type": (discovery) => discovery.register({ name: "api", serviceType: "dynamic" as never }),
    "a payload in place of its schema": (_, { create }) => create({ payload: { zone: "eu" } }),
    "a service without a name": (discovery) => discovery.service(undefined as never),
    "an update of the id": async (discovery, { own }) =>
      own(await discovery.register({ name: "api" })).update({ id: "other" } as never),
  },
});

const staticInstances = discoveryEntry("ServiceDiscovery (static)", "STATIC", {
  notApplicable: { "expiry: register": "A static instance does not depend on the session." },
});

/** Registers an instance of the service at `path`, whose parent is the base path. */
async function register({ other, path, own }: Context<unknown>): Promise<string> {
  const [basePath, name] = splitPath(path);
  return own(await new ServiceDiscovery(other, basePath).register({ name })).instance.id;
}

function splitPath(path: string): [basePath: string, name: string] {
  const slash = path.lastIndexOf("/");
  return [path.slice(0, slash), path.slice(slash + 1)];
}

const serviceProvider = defineEntry<ServiceProvider<unknown>>({
  name: "ServiceProvider",
  create: (zk, path, options) => {
    const [basePath, name] = splitPath(path);
    return new ServiceDiscovery(zk, basePath).service(name, options as object);
  },
  methods: {
    start: (provider) => (options) => provider.start(options),
    run: async (provider, context) => {
      await register(context);
      return (options) => provider.run(() => undefined, options);
    },
    close: cleanUp(async (provider) => {
      await provider.start();
      return (options) => provider.close(options);
    }),
  },
  async use(provider, context) {
    const id = await register(context);
    await provider.start(context.wait);
    await context.until(() => provider.names.includes(id));
    assert.equal(await provider.run((instance) => instance.id, context.wait), id);
  },
  busy: {
    run(context) {
      const { self, peer, path, server, signal, wait } = context;
      const [basePath, name] = splitPath(path);
      const discovery = new ServiceDiscovery(peer.zk, basePath);
      followTree(context, self.recipe, {
        view: () => self.recipe.names,
        tree: () => server.node(path)?.children ?? [],
      });
      peer.keepOpen("the registration", () => discovery.register({ name, id: "stable" }));
      peer.repeat("register", async () => {
        const registration = await discovery.register({ name, id: context.nextToken() }, wait);
        await peer.sleep(signal, 500);
        await registration.close();
      });
      const served = self.progress("work");
      self.repeat("run", () =>
        self.recipe.run(served, wait).catch((error) => {
          if (!(error instanceof NoInstanceError)) throw error;
        }),
      );
    },
  },
  callbacks: {
    work: async (provider, work, context) => {
      await register(context);
      await provider.run(work);
    },
  },
  synchronousCallbacks: {
    strategy: async (_, strategy, context) => {
      await register(context);
      await context.create({ strategy }).run(() => undefined);
    },
  },
  invalidCalls: {
    "maxErrors of 0": (_, { create }) => create({ maxErrors: 0 }),
    "an exclusion that is a string": (_, { create }) => create({ exclusionMs: "1000" }),
    "an id in place of the instance": (provider) => provider.noteError("id" as never),
  },
  notApplicable: { acl: "A provider creates no nodes." },
});

export const DISCOVERY: readonly AnyEntry[] = [dynamicInstances, staticInstances, serviceProvider];
