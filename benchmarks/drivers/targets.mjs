// The benchmark targets: Vivarium (this checkout or another commit), Apache ZooKeeper, and the bare Node.js server.

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join, resolve } from "node:path";
import process from "node:process";
import { freePort, ServerProcess } from "@vivarium/test-support/processes";
import { root, run } from "../../scripts/setup.ts";
import { recipePartners } from "../../tests/interop/clients.mjs";
import { APACHE_VERSION, javaArgs, startApache } from "../../tests/interop/lib/src/apache.ts";
import { must } from "../../tests/interop/lib/src/command.ts";
import { startEnsemble } from "../../tests/interop/lib/src/mixed-ensemble.ts";
import { Namespaces, namespaceSupportProblem } from "../../tests/interop/lib/src/namespaces.ts";
import { cached, cliPackageIn, interopDir } from "../../tests/interop/lib/src/paths.ts";
import { startVivarium } from "../../tests/interop/lib/src/vivarium.ts";
import { zkShellProgram } from "../../tests/interop/shell/zk-shell.mjs";
import { asJavaScript } from "../src/comparison/as-javascript.ts";
import { untilServing } from "../src/comparison/server-probes.ts";

// All targets use the same zoo.cfg. The per-address connection limit is off because all load comes from one address.
const config = { maxClientCnxns: 0, tickTime: 2000 };
const HEAP_MEGABYTES = 2048;
const jvmWith = (heapMegabytes = 0) => [`-Xmx${Math.max(HEAP_MEGABYTES, heapMegabytes)}m`];
const jvm = jvmWith();
const VALUE_BYTES = 1024;
/** Temporary directories that are still in use. They are removed on exit. */
const directories = new Set();
process.on("exit", () => directories.forEach(remove));

export function makeDirectory() {
  const directory = mkdtempSync(join(tmpdir(), "vivarium-bench-"));
  directories.add(directory);
  return directory;
}

export function remove(directory) {
  rmSync(directory, { recursive: true, force: true });
  directories.delete(directory);
}

/**
 * Wraps a server process as a `RunningServer` that can report event-loop stalls.
 * @param {ServerProcess} server
 * @param {ReturnType<typeof import("../src/comparison/index.ts").stallReader>} [reader]
 * @param {string} [linkHost]
 */
function withStalls(server, reader, linkHost) {
  return {
    linkHost,
    pid: server.pid,
    port: server.port,
    dataDir: server.dataDir,
    output: () => server.output,
    stop: () => server.stop({ graceMs: 60_000 }),
    kill: () => server.kill(),
    longestStall: async () => reader?.longestStall(server.pid),
    async [Symbol.asyncDispose]() {
      await this.stop();
      remove(server.dataDir);
    },
  };
}

/** Returns the arguments for benchmarks/drivers/recipes-worker.mjs and RecipeSpeed.java. */
const recipeArgs = (task, { port }, { seconds, concurrency, batch, backlog }) =>
  [`127.0.0.1:${port}`, task, seconds, concurrency, batch, backlog].map(String);

const parseResults = ({ stdout }) => JSON.parse(stdout.trim().split("\n").at(-1));

const vivariumRecipes =
  (checkout) =>
  async (...task) => {
    const worker = join(root, "benchmarks", "drivers", "recipes-worker.mjs");
    return parseResults(await must(process.execPath, ["--expose-gc", worker, checkout, ...recipeArgs(...task)]));
  };

async function curatorRecipes(...task) {
  await recipePartners.curator.prepare();
  // Use the JVM's defaults, so that no flag slows Curator down or limits its heap.
  const options = { logLevel: "off", extraClasspath: [cached("java", "classes")], jvm: [] };
  return parseResults(await must("java", await javaArgs("RecipeSpeed", recipeArgs(...task), options)));
}

/**
 * `@vivarium/client` comes from `checkout`, so that `--compare` also compares the clients.
 * @returns {Target["incidentClients"]}
 */
const incidentClients = (checkout) => async (library) => {
  if (library === "vivarium")
    return [process.execPath, join(root, "benchmarks", "drivers", "incident-clients.mjs"), checkout];
  await recipePartners[library].prepare();
  if (library === "kazoo")
    return [join(cached("kazoo"), "bin", "python"), join(interopDir, "kazoo", "incident-clients.py")];
  const options = { logLevel: "off", extraClasspath: [cached("java", "classes")] };
  return ["java", ...(await javaArgs("IncidentClients", [], options))];
};

async function createNamespaces(count) {
  const problem = await namespaceSupportProblem();
  if (problem !== undefined) throw new Error(`a network partition needs root and network namespaces: ${problem}`);
  return Namespaces.create(Array.from({ length: count }, (_, index) => index + 1));
}

/** Returns a namespace with a limited client link for each server, or undefined if the machine does not allow that. */
async function createLimitedLinks(count, megabitsPerSecond) {
  if (megabitsPerSecond === undefined || (await namespaceSupportProblem()) !== undefined) return undefined;
  const namespaces = await createNamespaces(count);
  try {
    for (let sid = 1; sid <= count; sid++) await namespaces.limitClientLink(sid, megabitsPerSecond);
    return namespaces;
  } catch (error) {
    namespaces.remove();
    console.error(`bench: failed to limit the speed of a link, so the clients use loopback: ${error.message}`);
    return undefined;
  }
}

/** @param {Namespaces} namespaces */
const withCgroups = (namespaces) => ({
  quorumPort: namespaces.quorumPort,
  electionPort: namespaces.electionPort,
  host: (sid) => namespaces.host(sid),
  enter: (sid) => namespaces.enterWithCgroups(sid),
});

/** Returns the settings with which a server in a network namespace accepts clients from outside it. */
const onAllAddresses = (settings) => ({
  ...settings,
  clientPortAddress: "0.0.0.0",
  ...("secureClientPort" in settings && { secureClientPortAddress: "0.0.0.0" }),
});

/** @type {Target["curatorCaches"]} */
async function curatorCaches(properties) {
  await recipePartners.curator.prepare();
  const options = { logLevel: "off", extraClasspath: [cached("java", "classes")], jvm: [], properties };
  return ["java", ...(await javaArgs("ManyCaches", [], options))];
}

/** Runs a program and discards its standard output. */
async function runSilently(command, args) {
  const [code] = await once(spawn(command, args, { stdio: ["ignore", "ignore", "inherit"] }), "exit");
  if (code !== 0) throw new Error(`${command} ${args.join(" ")} exited with code ${code}`);
}

const vivariumLogDumper = (checkout) => (file) =>
  runSilently(process.execPath, [join(cliPackageIn(checkout), "bin", "vivarium.js"), "log", "dump", file]);

const apacheLogDumper = async (file) =>
  runSilently("java", await javaArgs("org.apache.zookeeper.server.persistence.TxnLogToolkit", [file], { jvm: [] }));

/** @returns {Target["shell"]} */
const vivariumShell = (checkout) => async (hosts) => {
  const bin = join(cliPackageIn(checkout), "bin", "vivarium.js");
  /** @type {import("../src/comparison/target.ts").ShellPrograms["command"]} */
  const command = (...args) => [process.execPath, bin, "shell", hosts, ...args];
  return {
    command,
    copy: ({ from, to, file }) => [command("export", from, "-f", file), command("import", file, "-u", to)],
  };
};

/**
 * Returns the command lines for zkCli and zk-shell. zkCli gets the same heap size as in zkCli.sh.
 * @type {Target["shell"]}
 */
async function apacheShells(hosts) {
  const zkCli = await javaArgs("org.apache.zookeeper.ZooKeeperMain", ["-server", hosts], { jvm: ["-Xmx256m"] });
  const zkShell = await zkShellProgram();
  return {
    command: (...args) => ["java", ...zkCli, ...args],
    copy: ({ from, to }) => [[zkShell, hosts, "--run-once", `mirror ${from} ${to} false false true`]],
  };
}

/** @typedef {import("../src/comparison/index.ts").Target} Target */

/**
 * Creates a benchmark target whose servers are started by `start`. `readerOf` creates, for each server, the object that
 * reads its event-loop stalls (see stall-reader.ts).
 * @param {Pick<Target, "name" | "role" | "runRecipe" | "dumpLog" | "backUp" | "shell"> & {
 *   start: typeof startApache | typeof startVivarium, kind: "apache" | "vivarium", readerOf: Function,
 *   more?: {checkout?: string, nodeFlags?: string[]}}} options
 * @returns {Target}
 */
function target({ name, role, start, kind, readerOf, runRecipe, dumpLog, backUp, shell, more = {} }) {
  /** @param {readonly string[]} nodeFlags */
  const options = (reader, nodeFlags = []) =>
    reader === undefined
      ? more
      : { ...more, env: reader.env, nodeFlags: [...more.nodeFlags, ...reader.nodeFlags, ...nodeFlags] };
  return {
    name,
    role,
    isJvm: kind === "apache",
    remove,
    runRecipe,
    dumpLog,
    backUp,
    shell,
    incidentClients: incidentClients(more.checkout ?? root),
    curatorCaches,
    async start(dataDir = makeDirectory(), settings = {}, serverOptions = {}) {
      const { heapMegabytes, jvmFlags, commandPrefix, linkMegabits, measuresStalls = true } = serverOptions;
      const heap = kind === "apache" ? { jvm: jvmFlags ?? jvmWith(heapMegabytes) } : {};
      const reader = measuresStalls ? readerOf(dataDir) : undefined;
      const lines = { ...config, ...settings };
      const link = await createLimitedLinks(1, linkMegabits);
      const server = await start({
        config: link === undefined ? lines : onAllAddresses(lines),
        enter: [...(link?.enterWithCgroups(1) ?? []), ...(commandPrefix?.(dataDir) ?? [])],
        wait: false,
        dataDir,
        ...options(reader),
        ...heap,
      });
      await link?.forward(1, server.port);
      const running = withStalls(server, reader, link?.clientHost(1));
      // The link outlives a crash of the server. Its clients' packets would otherwise take the default route.
      const andRemoveLink = (end) => () => end().finally(() => link?.remove());
      return { ...running, stop: andRemoveLink(running.stop), kill: andRemoveLink(running.kill) };
    },
    async startEnsemble(settings = {}, ensembleOptions = {}) {
      const {
        observers = 0,
        nodeFlags,
        quorumProxy,
        commandPrefix,
        hasNamespaces,
        jvmFlags = jvm,
        linkMegabits,
        memberSettings = [],
        measuresStalls = true,
      } = ensembleOptions;
      const dir = makeDirectory();
      const readers = Array.from({ length: 3 + observers }, (_, index) =>
        measuresStalls ? readerOf(dir, `stall-${index + 1}`) : undefined,
      );
      const vivarium = (sid) => (kind === "vivarium" ? options(readers[sid - 1], nodeFlags) : {});
      const links = await createLimitedLinks(readers.length, linkMegabits);
      const namespaces = links ?? (hasNamespaces ? await createNamespaces(readers.length) : undefined);
      const reachable = (lines) => (namespaces === undefined ? lines : onAllAddresses(lines));
      const ensemble = await startEnsemble({
        kind: () => kind,
        dir,
        observers,
        quorumProxy,
        commandPrefix,
        namespaces: links === undefined ? namespaces : withCgroups(links),
        start: false,
        loopbacks: observers > 0 ? 1 : 0,
        config: reachable({ ...config, ...settings }),
        vivarium,
        ...(kind === "apache" ? { jvm: [...jvmFlags] } : {}),
      });
      for (const [index, own] of memberSettings.entries()) ensemble.members[index].config = reachable(own);
      async function end() {
        await ensemble.stop();
        namespaces?.remove();
        remove(dir);
      }
      try {
        for (const { sid, port } of ensemble.members) await namespaces?.forward(sid, port);
        await ensemble.start();
      } catch (error) {
        await end();
        throw error;
      }
      const serverOf = ({ process: member, sid }) => withStalls(member, readers[sid - 1], links?.clientHost(sid));
      const servers = ensemble.members.map(serverOf);
      const memberOf = (server) => ensemble.members[servers.indexOf(server)];
      return {
        servers,
        leader: async () => servers[(await ensemble.leader()).sid - 1],
        async restart(server) {
          // The default grace period of the Helm chart.
          await memberOf(server).stop({ graceMs: 60_000 });
          return serverOf(await memberOf(server).start());
        },
        isolate: (server) => namespaces.isolate(memberOf(server).sid),
        end,
        [Symbol.asyncDispose]: end,
      };
    },
  };
}

/**
 * Vivarium, from this checkout or another one.
 * @param {{stallReader: Function, name?: string, role?: Target["role"], checkout?: string, nodeFlags?: string[]}} options
 */
export const vivarium = ({ stallReader, name = "Vivarium", role = "candidate", checkout = root, nodeFlags = [] }) =>
  target({
    name,
    role,
    start: startVivarium,
    kind: "vivarium",
    more: { checkout, nodeFlags },
    readerOf: (directory, name = "stall") => stallReader(join(directory, name)),
    runRecipe: vivariumRecipes(checkout),
    dumpLog: vivariumLogDumper(checkout),
    async backUp(url, folder, auth) {
      const bin = join(cliPackageIn(checkout), "bin", "vivarium.js");
      await must(process.execPath, [bin, "backup", url, "--to", folder], {
        env: { ...process.env, VIVARIUM_AUTH: auth },
      });
    },
    shell: vivariumShell(checkout),
  });

/** The server on which client-side code is compared. fsync is off so that disk latency does not affect the results. */
export const sharedServer = {
  remove,
  async start(dataDir = makeDirectory()) {
    return withStalls(await startVivarium({ config: { ...config, forceSync: "no" }, wait: false, dataDir }));
  },
};

export const apache = () =>
  target({
    name: `Apache ${APACHE_VERSION}`,
    role: "baseline",
    start: startApache,
    kind: "apache",
    readerOf: () => undefined,
    runRecipe: curatorRecipes,
    dumpLog: apacheLogDumper,
    shell: apacheShells,
  });

async function startBare(dataDir, reader, memberArgs = []) {
  const port = await freePort();
  const args = [
    ...(reader?.nodeFlags ?? []),
    asJavaScript("bare-main"),
    String(port),
    join(dataDir, "log"),
    String(VALUE_BYTES),
    ...memberArgs,
  ];
  const env = { ...process.env, ...reader?.env };
  return withStalls(new ServerProcess({ name: "bare", port, dataDir, command: process.execPath, args, env }), reader);
}

/**
 * The target for the bare server, which implements only ZooKeeper's message framing and shows the upper bound for
 * Node.js. See benchmarks/src/comparison/bare-server.ts.
 * @returns {Target}
 */
export const bare = ({ stallReader }) => ({
  name: "bare Node.js",
  role: "bare",
  remove,
  start: (dataDir = makeDirectory(), _settings, { measuresStalls = true } = {}) =>
    startBare(dataDir, measuresStalls ? stallReader(join(dataDir, "stall")) : undefined),
  async startEnsemble() {
    const quorumPort = String(await freePort());
    const servers = [];
    for (const role of ["leader", "follower", "follower"]) {
      servers.push(await startBare(makeDirectory(), undefined, [role, quorumPort]));
      await untilServing(servers.at(-1).port);
    }
    const end = async () =>
      void (await Promise.all(servers.map((server) => server.kill().then(() => remove(server.dataDir)))));
    return {
      servers,
      leader: async () => servers[0],
      restart: () => Promise.reject(new Error("the bare server cannot restart")),
      isolate: () => Promise.reject(new Error("the bare server cannot be partitioned")),
      end,
      [Symbol.asyncDispose]: end,
    };
  },
  async runRecipe() {
    throw new Error("the bare server has no recipes");
  },
  async incidentClients() {
    throw new Error("the bare server has no sessions");
  },
  async shell() {
    throw new Error("the bare server has no shell");
  },
  async dumpLog() {
    throw new Error("the bare server has no log tool");
  },
});

const git = (cwd, ...args) => execFileSync("git", args, { cwd, encoding: "utf8" }).trim();
const isBuilt = (checkout) => existsSync(join(cliPackageIn(checkout), "bundle", "main.js"));

/** Returns the abbreviated hash of a checkout's commit, followed by "-dirty" if it has uncommitted changes. */
export const commitOf = (checkout) => git(checkout, "describe", "--always", "--dirty", "--abbrev=12");

/**
 * Provides another version of Vivarium. A commit is checked out and built, and removed again when this process exits.
 *
 * @param {string} source A commit, or the directory of a checkout that is already built.
 * @returns The directory, and a name for the target: its commit, or the directory's name if it is not a Git checkout.
 */
export function checkoutOf(source) {
  if (isBuilt(source)) {
    const checkout = resolve(source);
    return {
      checkout,
      name: `Vivarium ${existsSync(join(checkout, ".git")) ? commitOf(checkout) : basename(checkout)}`,
    };
  }
  const hash = hashOf(source);
  const checkout = join(root, ".cache", "bench", `commit-${hash}`);
  if (!existsSync(checkout)) {
    mkdirSync(join(root, ".cache", "bench"), { recursive: true });
    git(root, "worktree", "add", "--detach", "--force", checkout, hash);
  }
  process.on("exit", () => git(root, "worktree", "remove", "--force", checkout));
  console.log(`bench: building ${hash}`);
  run("npm", ["ci", "--no-fund", "--no-audit", "--loglevel=error"], { cwd: checkout });
  run("npm", ["run", "build"], { cwd: checkout });
  return { checkout, name: `Vivarium ${hash}` };
}

function hashOf(commit) {
  try {
    return git(root, "rev-parse", "--verify", "--quiet", "--short=12", `${commit}^{commit}`);
  } catch {
    throw new Error(
      `${commit} is neither a built checkout nor a commit of this repository. In a shallow clone, run \`git fetch --unshallow\`.`,
    );
  }
}
