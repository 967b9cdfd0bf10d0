// Fetches Apache ZooKeeper with Maven and starts it.

import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must, needPrograms } from "./command.mjs";
import { cached, interopDir } from "./paths.mjs";

export const quickJvm = ["-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Xshare:auto", "-Xmx512m"];

/** The release that every suite compares Vivarium with. */
export const APACHE_VERSION = "3.9.6";
/** The previous release, used by one mixed ensemble. */
export const PREVIOUS_APACHE_VERSION = "3.9.5";

/** The directory whose `lib` holds the jars of a release. Each release has its own, so that jars never mix. */
export const apacheHome = (version = APACHE_VERSION) => cached(`apache-${version}`);

const classpaths = new Map();

/** Returns the class path of a release, and fetches its jars first if the pom has changed. */
export function javaClasspath(version = APACHE_VERSION) {
  if (!classpaths.has(version)) classpaths.set(version, fetchJars(version));
  return classpaths.get(version);
}

async function fetchJars(version) {
  await needPrograms(["java", "javac", "mvn"], ["default-jdk-headless", "maven"]);
  const lib = join(apacheHome(version), "lib");
  const pom = join(interopDir, "java", "pom.xml");
  const stamp = join(apacheHome(version), "pom.fetched");
  if (!existsSync(stamp) || readFileSync(stamp, "utf8") !== readFileSync(pom, "utf8")) {
    console.log(`interop: fetching Apache ZooKeeper ${version} and Curator with Maven`);
    rmSync(lib, { recursive: true, force: true });
    const flags = asFlags({ "zookeeper.version": version, outputDirectory: lib });
    await must("mvn", ["-q", "-B", "-f", pom, "dependency:copy-dependencies", ...flags]);
    writeFileSync(stamp, readFileSync(pom));
  }
  const jars = readdirSync(lib).filter((name) => name.endsWith(".jar"));
  if (!jars.includes(`zookeeper-${version}.jar`)) throw new Error(`no zookeeper-${version}.jar in ${lib}`);
  return jars.map((name) => join(lib, name)).join(":");
}

export const asFlags = (properties = {}) => Object.entries(properties).map(([name, value]) => `-D${name}=${value}`);

/**
 * Returns the `java` arguments that run a main class with Apache's jars and little logging.
 * @param {string} mainClass
 * @param {string[]} args
 * @param {{properties?: Record<string, unknown>, logLevel?: string, extraClasspath?: string[], jvm?: string[],
 *   version?: string}} [options]
 */
export async function javaArgs(
  mainClass,
  args,
  { properties, logLevel = "warn", extraClasspath = [], jvm = quickJvm, version } = {},
) {
  const path = [...extraClasspath, await javaClasspath(version)].join(":");
  const logging = `-Dorg.slf4j.simpleLogger.defaultLogLevel=${logLevel}`;
  return [...jvm, logging, ...asFlags(properties), "-cp", path, mainClass, ...args];
}

/**
 * Starts Apache's server as zkServer.sh does (QuorumPeerMain falls back to standalone) and waits until it serves.
 * @param {import("./server-process.mjs").ServerOptions & {logLevel?: string, jvm?: string[], version?: string}} [options]
 */
export async function startApache(options = {}) {
  // That module needs the build output, and run.mjs imports this one before it builds.
  const { prepareServer, ServerProcess } = await import("./server-process.mjs");
  const { dataDir, port, configFile } = await prepareServer(options);
  const args = await javaArgs("org.apache.zookeeper.server.quorum.QuorumPeerMain", [configFile], options);
  const { inheritOutput, enter } = options;
  const server = new ServerProcess({ name: "apache", port, dataDir, command: "java", args, inheritOutput, enter });
  return options.wait === false ? server : server.serving();
}
