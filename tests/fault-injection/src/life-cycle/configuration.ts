/** Draws the configuration of an ensemble for one run of the life-cycle fuzzer. */
import type { SeededRandom } from "@vivarium/core/runtime";
import type { Settings } from "@vivarium/test-support/processes";
import { stores } from "../fuzz/certificates.ts";
import { pick } from "../fuzz/mutations.ts";
import { USER } from "../fuzz/sasl-fuzzer.ts";

/** What a port accepts: only plaintext, only TLS, or both (port unification). */
export type Transport = "plain" | "tls" | "unified";

export interface Configuration {
  /** The clientPort. The secureClientPort is always open. */
  readonly clients: Exclude<Transport, "tls">;
  /** The election, quorum and observer ports. */
  readonly peers: Transport;
  readonly admin: Transport;
  readonly gateway: Exclude<Transport, "unified">;
  readonly quorumSasl: "off" | "optional" | "required";
  readonly ioThreads: number;
  readonly maxBufferBytes: number;
  readonly maxClientCnxns: number;
  readonly maxCnxns: number;
  readonly maxHandshakes: number;
  /** The file descriptor limit, from which the limits of the peer ports are derived. Default: inherited. */
  readonly openFiles: number | undefined;
}

/**
 * The features alternate with the seed at different periods, so that a few consecutive seeds enable each of them. The
 * limits are random.
 */
export function drawConfiguration(seed: number, random: SeededRandom): Configuration {
  const cycle = <T>(period: number, values: readonly T[]) => values[Math.floor(seed / period) % values.length] as T;
  return {
    clients: cycle(1, ["plain", "unified", "unified"] as const),
    peers: cycle(1, ["plain", "unified", "tls", "plain", "tls"] as const),
    quorumSasl: cycle(1, ["off", "required", "optional", "required"] as const),
    ioThreads: cycle(2, [0, 1]),
    admin: pick(random, ["plain", "tls", "unified"] as const),
    gateway: pick(random, ["plain", "tls"] as const),
    maxBufferBytes: pick(random, [2 ** 20, 64 * 2 ** 20]),
    maxClientCnxns: pick(random, [4, 8]),
    maxCnxns: pick(random, [0, 12, 20]),
    maxHandshakes: pick(random, [6, 40]),
    openFiles: cycle(1, [512, undefined, 512, undefined, 1024, undefined, 512]),
  };
}

const PASSWORDS = `org.apache.zookeeper.server.auth.DigestLoginModule required user_${USER.user}="${USER.password}";`;

/** The contents of the JAAS file. Clients and servers log in as the same user. */
export const JAAS = `Server { ${PASSWORDS} };
QuorumServer { ${PASSWORDS} };
QuorumLearner {
  org.apache.zookeeper.server.auth.DigestLoginModule required username="${USER.user}" password="${USER.password}";
};
`;

/** The shortest time after which the servers close a connection that has stalled. */
export const TIMEOUT_MS = 2000;

export function settingsOf(configuration: Configuration): Settings {
  const { clients, peers, admin, gateway, quorumSasl } = configuration;
  const quorumStores = Object.entries(stores).map(([name, file]) => [name.replace("ssl.", "ssl.quorum."), file]);
  return {
    ...stores,
    ...Object.fromEntries(quorumStores),
    "client.portUnification": String(clients === "unified"),
    sslQuorum: String(peers !== "plain"),
    portUnification: String(peers === "unified"),
    "admin.forceHttps": String(admin === "tls"),
    "admin.portUnification": String(admin === "unified"),
    "gateway.https": String(gateway === "tls"),
    "quorum.auth.enableSasl": String(quorumSasl !== "off"),
    "quorum.auth.learnerRequireSasl": String(quorumSasl !== "off"),
    "quorum.auth.serverRequireSasl": String(quorumSasl === "required"),
    "metricsProvider.className": "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider",
    ioThreads: configuration.ioThreads,
    "jute.maxbuffer": configuration.maxBufferBytes,
    maxClientCnxns: configuration.maxClientCnxns,
    maxCnxns: configuration.maxCnxns,
    "netty.server.outstandingHandshake.limit": configuration.maxHandshakes,
    minSessionTimeout: TIMEOUT_MS,
    quorumCnxnTimeoutMs: TIMEOUT_MS,
    "nio.sessionlessCnxnTimeout": TIMEOUT_MS,
    "ssl.handshakeDetectionTimeoutMillis": TIMEOUT_MS / 2,
    "ssl.quorum.handshakeDetectionTimeoutMillis": TIMEOUT_MS / 2,
  };
}
