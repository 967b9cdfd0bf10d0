import type { SwarmOptions } from "../faults/swarm.ts";

export const CLIENT_PORT = 2181;
export const ELECTION_PORT = 3888;
export const OBSERVER_MASTER_PORT = 2191;

/** The paths on the volume of dataDir, on that of dataLogDir, and on either. */
export const DATA_VOLUME = /^\/data\//;
export const LOG_VOLUME = /^\/logs\//;
export const BOTH_VOLUMES = /^\/(data|logs)\//;

/** The superuser credentials used for reconfiguration, and the digest that servers verify them with. */
export const OPERATOR = { password: "super:admin", digest: "super:xQJmxLMiHGwaqBvst5y6rkB6HQs=" };
export const operatorAddress = "10.0.3.1";

export function serverAddress(id: number): string {
  return `10.0.0.${id}`;
}

export function serverName(id: number): string {
  return `zk-${id}.example`;
}

export function clientAddress(number: number): string {
  return `10.0.1.${number}`;
}

export function readerAddress(number: number): string {
  return `10.0.2.${number}`;
}

export function writerAddress(number: number): string {
  return `10.0.9.${number}`;
}

export function longestSessionMs({ tickTimeMs, longestSession }: SwarmOptions): number {
  return Math.max(tickTimeMs * longestSession, 400);
}

/** Generates the zoo.cfg of a simulated server. */
export function zooCfg(id: number, swarm: SwarmOptions): string {
  const { servers, observers, tickTimeMs, snapCount, preAllocKb, compression, flushDelayMs, outstandingLimit } = swarm;
  const { settings, memberWithoutHold, memberWithoutEarlyCommits } = swarm.knobs;
  const lines = [
    `dataDir=/data`,
    ...(swarm.hasLogVolume ? ["dataLogDir=/logs"] : []),
    `clientPort=${CLIENT_PORT}`,
    `clientPortAddress=${serverAddress(id)}`,
    `tickTime=${tickTimeMs}`,
    `maxSessionTimeout=${longestSessionMs(swarm)}`,
    `snapCount=${snapCount}`,
    `preAllocSize=${preAllocKb}`,
    `flushDelay=${flushDelayMs}`,
    `globalOutstandingLimit=${outstandingLimit}`,
    `maxClientCnxns=0`,
    // A duplicate session client computes the password of the session that it takes over.
    "session.generateSecret=false",
    ...Object.entries({ ...settings, ...(id === memberWithoutHold && { connectionHoldMs: 0 }) }).map(
      ([name, value]) => `${name}=${value}`,
    ),
    ...(id === memberWithoutEarlyCommits ? ["earlyCommits=false"] : []),
    ...(compression === "" ? [] : [`snapshot.compression.method=${compression}`]),
    ...(swarm.localSessions ? ["localSessionsEnabled=true", "localSessionsUpgradingEnabled=true"] : []),
    ...(swarm.readers > 0 ? ["readonlymode.enabled=true"] : []),
    ...(servers === 1 ? [] : [`initLimit=${swarm.initLimit}`, `syncLimit=${swarm.syncLimit}`]),
    ...(swarm.faults.damagedFile === undefined ? [] : ["repair.maxAttempts=1000"]),
    ...(swarm.apacheMember === "relayedObserver" ? [`observerMasterPort=${OBSERVER_MASTER_PORT}`] : []),
    ...(servers > 1 && id > servers ? ["peerType=observer"] : []),
    ...(swarm.faults.memberChange === undefined
      ? []
      : ["reconfigEnabled=true", `DigestAuthenticationProvider.superDigest=${OPERATOR.digest}`]),
  ];
  for (let server = 1; servers > 1 && server <= servers + observers; server++) {
    lines.push(`server.${server}=${serverAddress(server)}:2888:3888${server > servers ? ":observer" : ""}`);
  }
  return `${lines.join("\n")}\n`;
}
