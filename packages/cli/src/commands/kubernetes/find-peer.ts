import type { IncomingMessage } from "node:http";
import { connect } from "node:net";
import { json } from "node:stream/consumers";
import type { Zxid } from "@vivarium/core/protocol";
import { connectSocket } from "@vivarium/core/runtime";
import { settingIn } from "./pod-config.ts";
import { podHost, type Release } from "./release.ts";
import type { RunningPeer, Situation } from "./start-decision.ts";

/** The response of a server to `/readyz`. */
export interface Readiness {
  readonly isReady: boolean;
  /** The version of its stored membership. Undefined while it loads its configuration. */
  readonly version: Zxid | undefined;
}

/** Contacts the other pods, by server ID. */
export interface PeerProbe {
  /** Resolves to undefined if no Vivarium admin server answers. */
  readiness(id: number): Promise<Readiness | undefined>;
  isElectionPortOpen(id: number): Promise<boolean>;
}

/**
 * Asks the pods in order, until one is ready. While an upgrade changes the admin port, the other pods do not answer on
 * the new one, so an empty pod can also join one whose election port is open.
 */
export async function findPeer(
  probe: PeerProbe,
  ids: readonly number[],
): Promise<Pick<Situation, "peer" | "versions">> {
  const versions = new Map<number, Zxid>();
  let peer: RunningPeer | undefined;
  for (const id of ids) {
    const answer = await probe.readiness(id);
    if (answer?.version !== undefined) versions.set(id, answer.version);
    if (answer?.isReady === true) return { peer: { id, isReady: true }, versions };
    if (answer === undefined && peer === undefined && (await probe.isElectionPortOpen(id)))
      peer = { id, isReady: false };
  }
  return { peer, versions };
}

/** @param settings the text of zoo.cfg in the ConfigMap, which has the admin port */
export function networkProbe(release: Release, settings: string, timeoutMs: number): PeerProbe {
  return {
    readiness: (id) => readiness(podHost(release, id), settings, timeoutMs),
    isElectionPortOpen: (id) => isListening(podHost(release, id), release.electionPort, timeoutMs),
  };
}

async function readiness(host: string, settings: string, timeoutMs: number): Promise<Readiness | undefined> {
  const isSecure = settingIn(settings, "admin.forceHttps")?.toLowerCase() === "true";
  const { get } = isSecure ? await import("node:https") : await import("node:http");
  const port = settingIn(settings, "admin.serverPort") ?? 8080;
  // Like the kubelet's probe, this sends no secret. The answer only ends a wait, and the server authenticates its peers.
  const tls = { rejectUnauthorized: false };
  const request = { ...tls, host, port, path: "/readyz", agent: false, signal: AbortSignal.timeout(timeoutMs) };
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => get(request, resolve).on("error", reject));
    const { ok } = (await json(response)) as { ok?: unknown };
    if (typeof ok !== "boolean") return undefined;
    const version = Number(response.headers["vivarium-config-version"]);
    return { isReady: ok, version: Number.isNaN(version) ? undefined : version };
  } catch {
    return undefined;
  }
}

async function isListening(host: string, port: number, timeoutMs: number): Promise<boolean> {
  const socket = await connectSocket((attempt) => connect({ host, port, ...attempt }), timeoutMs).catch(() => null);
  socket?.destroy();
  return socket !== null;
}
