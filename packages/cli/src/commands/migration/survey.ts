/** What is known of a server and its ensemble before it changes over, and what speaks against that. */
import {
  type ClientOptions,
  type EnsembleMember,
  memberHost,
  type ServerView,
  type ViewOptions,
  viewMembers,
  ZooKeeper,
} from "@vivarium/client";
import { formatHostAndPort, Role } from "@vivarium/core/protocol";
import { isEveryAddress } from "@vivarium/core/runtime";
import { formatProblem, type ParsedConfig, type ServerConfig } from "@vivarium/server/internal/config";
import { type CheckedData, checkData } from "./check-data.ts";

export interface Survey {
  readonly members: readonly EnsembleMember[];
  /** How they are asked. */
  readonly asking: ViewOptions;
  readonly self: ServerView;
  /** All members but this one. */
  readonly others: readonly ServerView[];
  readonly files: CheckedData;
  /** Sentences; none when all is well. */
  readonly doubts: readonly string[];
}

export interface SurveyOptions extends ParsedConfig {
  readonly identity: ClientOptions;
  readonly timeoutMs: number;
}

/** Where clients are served if neither the file nor a server line says so. */
const CLIENT_PORT = 2181;

export async function survey({ config, warnings, identity, timeoutMs }: SurveyOptions): Promise<Survey> {
  const own = ownMember(config);
  const hosts = [own, ...config.membership.members.filter(({ id }) => id !== own.id)].map((member) => {
    const guess = { host: member.addresses[0]?.host ?? "localhost", port: config.clientPort ?? CLIENT_PORT };
    return formatHostAndPort(memberHost(member) ?? guess);
  });
  const asking = { hosts: hosts.join(), tls: identity.tls, timeoutMs };
  const doubts = warnings.map(formatProblem);
  const members = await membersOf(config, own, { ...identity, hosts: asking.hosts, timeoutMs }).catch(
    (error: Error) => {
      doubts.push(`No quorum says who the members are: ${error.message}.`);
      return [own, ...config.membership.members.filter(({ id }) => id !== own.id)];
    },
  );
  const views = await viewMembers(members, asking);
  const self = views.find(({ id }) => id === own.id) as ServerView;
  const others = views.filter((server) => server !== self);
  doubts.push(...doubtsAboutQuorum(self, others));
  const files = await checkData(config, self.zxid ?? Number.POSITIVE_INFINITY);
  for (const { where, cause, evidence, remedy } of files.findings) {
    doubts.push(`${where}: ${[cause, ...evidence, remedy].join(" ")}`);
  }
  for (const { text, isMetBy } of files.requirements) {
    if (!isMetBy(config))
      doubts.push(`The data needs ${text} Add the setting to ${config.file}, or give it with --set.`);
  }
  return { members, asking: { ...asking, before: views }, self, others, files, doubts };
}

/** Its own configuration knows best where its clients reach it. */
function ownMember({ id = 0, membership, clientPort, clientPortAddress }: ServerConfig): EnsembleMember {
  const listed = membership.members.find((member) => member.id === id);
  const host = clientPortAddress === undefined || isEveryAddress(clientPortAddress) ? "127.0.0.1" : clientPortAddress;
  const client = listed?.client ?? { host, port: clientPort ?? CLIENT_PORT };
  return { id, role: Role.participant, addresses: [], ...listed, client };
}

/** As the ensemble goes by them now, not as the file has them. */
async function membersOf(
  config: ServerConfig,
  own: EnsembleMember,
  { hosts, timeoutMs, ...identity }: ClientOptions & { readonly hosts: string; readonly timeoutMs: number },
): Promise<readonly EnsembleMember[]> {
  if (!config.isDistributed) return [own];
  const zk = new ZooKeeper(hosts, identity);
  try {
    const { members } = await zk.getConfig({ timeoutMs });
    return members.map((member) => (member.id === own.id ? { ...own, ...member, client: own.client } : member));
  } finally {
    await zk.close();
  }
}

function doubtsAboutQuorum(self: ServerView, others: readonly ServerView[]): string[] {
  const doubts = others
    .filter(({ isServing }) => !isServing)
    .map(({ id, problem, state }) => `Server ${id} does not serve: ${problem ?? state}.`);
  const voters = [self, ...others].filter(({ role }) => role === Role.participant);
  const left = others.filter(({ role, isServing }) => role === Role.participant && isServing).length;
  if (self.role === Role.participant && left <= voters.length / 2) {
    const without = `Without this server ${left} of ${voters.length} voters are left`;
    doubts.push(`${without}, and nothing can be read or written until it is back.`);
  }
  return doubts;
}
