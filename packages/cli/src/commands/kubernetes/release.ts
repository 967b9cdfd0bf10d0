// The names, server IDs and addresses of the pods of a Helm release.

import { type Member, Role } from "@vivarium/core/protocol";
import type { CommandLine } from "../../command-line.ts";

/** Voter pod N has server ID N + 1, and observer pod N has this ID plus N. */
export const FIRST_OBSERVER_ID = 101;

/** One installation of the Helm chart. */
export interface Release {
  /** The name of the voters' StatefulSet. The names of the other objects start with it. */
  readonly name: string;
  readonly namespace: string;
  readonly clusterDomain: string;
  /** The name of the headless Service. Default: NAME-members. */
  readonly membersService?: string | undefined;
  readonly quorumPort: number;
  readonly electionPort: number;
  /** Replaces the pods' DNS names in tests. `{id}` stands for the server ID. */
  readonly hostTemplate?: string | undefined;
}

/** Reads the options that all `vivarium kubernetes` commands share. */
export function readRelease(line: CommandLine): Release {
  return {
    name: line.value("name") ?? "",
    namespace: line.value("namespace") ?? "",
    clusterDomain: line.value("cluster-domain") ?? "",
    membersService: line.value("members-service"),
    quorumPort: line.number("quorum-port"),
    electionPort: line.number("election-port"),
    hostTemplate: line.value("host-template"),
  };
}

/** The server IDs of the first `count` voter pods. */
export const voterIds = (count: number): number[] => Array.from({ length: count }, (_, ordinal) => ordinal + 1);

/** The server IDs of the first `count` observer pods. */
export const observerIds = (count: number): number[] =>
  Array.from({ length: count }, (_, ordinal) => FIRST_OBSERVER_ID + ordinal);

/** The name of the pod that runs server `id`. */
export function podName({ name }: Release, id: number): string {
  return id >= FIRST_OBSERVER_ID ? `${name}-observer-${id - FIRST_OBSERVER_ID}` : `${name}-${id - 1}`;
}

/** The server ID of a pod, or undefined if the release can have no pod of that name. */
export function serverIdOf(release: Release, pod: string): number | undefined {
  const ordinal = Number(/-(\d+)$/.exec(pod)?.[1]);
  return [ordinal + 1, ordinal + FIRST_OBSERVER_ID].find((id) => id > 0 && podName(release, id) === pod);
}

/** The DNS name of the pod that runs server `id`, under the headless Service. */
export function podHost(release: Release, id: number): string {
  const { name, namespace, clusterDomain, hostTemplate, membersService = `${name}-members` } = release;
  return (
    hostTemplate?.replace("{id}", String(id)) ??
    `${podName(release, id)}.${membersService}.${namespace}.svc.${clusterDomain}`
  );
}

/**
 * The membership entry of server `id`. It has no client address, so the client ports remain static settings: a pod
 * restart can change them or close the plaintext port, and clients that track the membership keep using the Service.
 */
export function podMember(release: Release, id: number, role: Role = Role.participant): Member {
  const { quorumPort, electionPort } = release;
  return { id, role, addresses: [{ host: podHost(release, id), quorumPort, electionPort }], client: undefined };
}

/** The name of the ConfigMap in which the pods and Jobs record the state of the release. */
export const stateName = ({ name }: Release): string => `${name}-state`;

/** The key of the state ConfigMap that names the only voter of a cluster. */
export const onlyVoterKey = (clusterId: string): string => `onlyVoter.${clusterId}`;
