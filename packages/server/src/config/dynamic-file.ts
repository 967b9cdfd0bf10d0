// What servers write when their membership changes: the dynamic file, and the zoo.cfg that names it.
// Facts: reference/disk-format.md section 6.1; QuorumPeerConfig.writeDynamicConfig, editStaticConfig.

import { formatMembership, formatServerLine, type Member, type VersionedMembership } from "@vivarium/core/protocol";
import { withoutEntries } from "./properties.ts";

/** Sorted lines without an end, as Apache writes them. The version stands in the name, and only what is proposed says it too. */
export function dynamicFileText(membership: VersionedMembership, { withVersion = false } = {}): string {
  const lines = formatMembership(membership).split("\n");
  return (withVersion ? lines : lines.slice(0, -1)).sort().join("\n");
}

/**
 * The zoo.cfg of a server whose membership is in a dynamic file; what else stands in it stays as it is.
 * @param ownsClientPort the dynamic file says where this server's clients are served
 */
export function withDynamicFile(text: string, file: string, { ownsClientPort }: { ownsClientPort: boolean }): string {
  const moved = ownsClientPort ? /^(server\.|group|weight|dynamicConfigFile|peerType|clientPort)/ : STATIC_NO_MORE;
  const rest = withoutEntries(text, (key) => moved.test(key)).replace(/([^\n\r])$/, "$1\n");
  return `${rest}dynamicConfigFile=${file.replaceAll("\\", "/")}\n`;
}

const STATIC_NO_MORE = /^(server\.|group|weight|dynamicConfigFile|peerType)/;

/** The zoo.cfg of a server that is an ensemble of its own, which others can join; what else stands in it stays as it is. */
export function withOnlyServer(text: string, member: Member): string {
  const ofOthers = /^(server\.|group|weight|dynamicConfigFile|peerType|standaloneEnabled)/;
  const rest = withoutEntries(text, (key) => ofOthers.test(key)).replace(/([^\n\r])$/, "$1\n");
  return `${rest}standaloneEnabled=false\nserver.${member.id}=${formatServerLine(member)}\n`;
}
