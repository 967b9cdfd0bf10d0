// How to fetch, build and run the test program of each client library. A program gets three arguments: the proxy's
// `host:port`, the proxy's control port and the server's `host:port`. It prints `ok <check>` or `FAIL <check> <reason>`
// for each check, and `passed N of M` at the end.

import { cpSync, existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { javaArgs, javaClasspath } from "./lib/src/apache.ts";
import { must, needFiles, needPrograms, needToolchain } from "./lib/src/command.ts";
import { cached, interopDir, repoDir } from "./lib/src/paths.ts";

/**
 * @typedef {object} Target
 * @property {string} address the proxy's `host:port`
 * @property {string} controlPort the proxy's control port
 * @property {string} direct the server's `host:port`, which bypasses the proxy
 *
 * @typedef {object} Client
 * @property {string} name the suite name for `--only`
 * @property {string} title
 * @property {() => Promise<void>} prepare fetches and builds the program, unless it is up to date
 * @property {(target: Target) => Promise<{file: string, args: string[], env?: NodeJS.ProcessEnv}>} command
 * @property {(args: string[]) => Promise<{file: string, args: string[]}>} [tenantCommand] runs a program that gets a tenant's
 *   connect string and digest login
 */

const programArgs = ({ address, controlPort, direct }) => [address, controlPort, direct];

const isOlder = (output, sources) =>
  !existsSync(output) || sources.some((source) => statSync(source).mtimeMs > statSync(output).mtimeMs);

/** Reads a file if it exists. */
const contents = (file) => (existsSync(file) ? readFileSync(file, "utf8") : undefined);

const javaClasses = () => cached("java", "classes");
let compiled;

/** Compiles the Java programs once per run, if they changed. */
function compileJava() {
  compiled ??= (async () => {
    const path = await javaClasspath();
    const from = join(interopDir, "java", "src");
    const sources = readdirSync(from).map((name) => join(from, name));
    const stamp = join(cached("java"), "compiled");
    if (!isOlder(stamp, sources)) return;
    await must("javac", ["--release", "25", "-cp", path, "-d", javaClasses(), ...sources]);
    writeFileSync(stamp, "");
  })();
  return compiled;
}

const javaProgram = (name, title, mainClass) => ({
  name,
  title,
  prepare: compileJava,
  command: async (target) => ({
    file: "java",
    args: await javaArgs(mainClass, programArgs(target), {
      logLevel: "off",
      extraClasspath: [javaClasses()],
      properties: { direct: target.direct },
    }),
  }),
});

const kazoo = {
  name: "kazoo",
  title: "kazoo (Python)",
  async prepare() {
    const pythonVersion = await needToolchain("python3");
    const venv = cached("kazoo");
    const requirements = join(interopDir, "kazoo", "requirements.txt");
    const stamp = join(venv, "requirements.installed");
    const wanted = `${contents(requirements)}Python ${pythonVersion}\n`;
    if (contents(stamp) === wanted) return;
    console.log("interop: fetching kazoo with pip");
    await must("python3", ["-m", "venv", "--clear", venv]);
    await must(join(venv, "bin", "python"), ["-m", "pip", "install", "-q", "-r", requirements]);
    writeFileSync(stamp, wanted);
  },
  command: async (target) => ({
    file: join(cached("kazoo"), "bin", "python"),
    args: [join(interopDir, "kazoo", "client.py"), ...programArgs(target)],
  }),
  tenantCommand: async (args) => ({
    file: join(cached("kazoo"), "bin", "python"),
    args: [join(interopDir, "kazoo", "tenant.py"), ...args],
  }),
};

const goZookeeper = {
  name: "go",
  title: "go-zookeeper",
  async prepare() {
    await needToolchain("go");
    const source = join(interopDir, "go");
    const programs = { client: ".", partner: "./partner" };
    for (const [name, folder] of Object.entries(programs)) {
      const program = join(cached("go"), name);
      const files = [join(folder, "main.go"), "go.mod", "go.sum"];
      if (
        !isOlder(
          program,
          files.map((file) => join(source, file)),
        )
      )
        continue;
      console.log(`interop: fetching and building go-zookeeper (${name})`);
      await must("go", ["build", "-o", program, folder], { cwd: source });
    }
  },
  command: async (target) => ({ file: join(cached("go"), "client"), args: programArgs(target) }),
};

const cClient = {
  name: "c",
  title: "C client (libzookeeper_mt)",
  async prepare() {
    await needToolchain("gcc");
    await needFiles(["/usr/include/zookeeper/zookeeper.h"], ["libzookeeper-mt-dev"]);
    const program = join(cached("c"), "client");
    const source = join(interopDir, "c", "client.c");
    if (!isOlder(program, [source])) return;
    await must("gcc", [
      "-std=gnu23",
      "-O1",
      "-Wall",
      "-DTHREADED",
      "-o",
      program,
      source,
      "-lzookeeper_mt",
      "-lpthread",
    ]);
  },
  command: async (target) => ({ file: join(cached("c"), "client"), args: programArgs(target) }),
};

const nodeProgram = (file) => async (target) => ({
  file: process.execPath,
  args: [join(interopDir, ...file.split("/")), ...programArgs(target)],
});

let npmInstalled;

/** Installs the npm clients into the cache, outside the workspaces. */
function installNpm() {
  npmInstalled ??= (async () => {
    const installDir = cached("npm");
    const manifest = join(interopDir, "npm", "package.json");
    const stamp = join(installDir, "package.installed");
    // The native client loads only in the major version of Node.js for which it was built.
    const wanted = `${contents(manifest)}ABI ${process.versions.modules}\n`;
    if (contents(stamp) === wanted) return;
    await needPrograms(["gcc", "g++", "make", "cmake", "python3"], ["build-essential", "cmake", "python3"]);
    console.log("interop: fetching and building the npm clients");
    for (const path of [stamp, join(installDir, "node_modules")]) rmSync(path, { recursive: true, force: true });
    cpSync(manifest, join(installDir, "package.json"));
    // cspell:ignore nodedir
    // npm's configuration may name the headers of another installation of Node.js.
    const prefix = join(process.execPath, "..", "..");
    const headers = existsSync(join(prefix, "include", "node")) ? { npm_config_nodedir: prefix } : {};
    const options = { cwd: installDir, env: { ...process.env, ...headers } };
    await must("npm", ["install", "--no-audit", "--no-fund", "--ignore-scripts"], options);
    await must("npm", ["rebuild"], options);
    writeFileSync(stamp, wanted);
  })();
  return npmInstalled;
}

/** @type {Client[]} */
export const clients = [
  {
    ...javaProgram("java", "Java client", "JavaClient"),
    tenantCommand: async (args) => ({
      file: "java",
      args: await javaArgs("TenantClient", args, { logLevel: "off", extraClasspath: [javaClasses()] }),
    }),
  },
  javaProgram("curator", "Curator 5.9 recipes", "CuratorRecipes"),
  {
    name: "zkcli",
    title: "zkCli (ZooKeeperMain)",
    prepare: async () => void (await javaClasspath()),
    command: nodeProgram("zkcli/zkcli.mjs"),
  },
  kazoo,
  cClient,
  {
    name: "cli_mt",
    title: "C shell (zookeeper-bin)",
    prepare: () => needFiles(["/usr/lib/zookeeper/bin/cli_mt"], ["zookeeper-bin"]),
    command: nodeProgram("c/cli-mt.mjs"),
  },
  goZookeeper,
  {
    name: "node-zookeeper-client",
    title: "node-zookeeper-client (npm)",
    prepare: installNpm,
    command: nodeProgram("npm/node-zookeeper-client.mjs"),
  },
  {
    name: "zookeeper",
    title: "zookeeper (npm, native)",
    prepare: installNpm,
    command: nodeProgram("npm/zookeeper.mjs"),
  },
  {
    name: "vivarium-client",
    title: "@vivarium/client (its contract)",
    // Nothing to prepare: the contract tests are built with the client package.
    prepare: async () => {},
    command: async ({ direct }) => ({
      file: process.execPath,
      args: [join(repoDir, "packages", "client", "src", "testing", "contract-main.ts"), direct],
    }),
  },
];

/**
 * Programs that run other libraries' recipes on the same znodes as Vivarium's recipes. The key is the recipes' `format`
 * option. See recipes/recipes.test.mjs.
 */
export const recipePartners = {
  curator: {
    prepare: compileJava,
    command: async (address) => ({
      file: "java",
      args: await javaArgs("RecipePartner", [address], { logLevel: "off", extraClasspath: [javaClasses()] }),
    }),
  },
  kazoo: {
    prepare: kazoo.prepare,
    command: async (address) => ({
      file: join(cached("kazoo"), "bin", "python"),
      args: [join(interopDir, "kazoo", "partner.py"), address],
    }),
  },
  go: {
    prepare: goZookeeper.prepare,
    command: async (address) => ({ file: join(cached("go"), "partner"), args: [address] }),
  },
};
