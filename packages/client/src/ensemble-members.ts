/** The members of an ensemble, read out of the text of /zookeeper/config. */
import { ErrorCode, type Member, parseMembership, type Stat } from "@vivarium/core/protocol";
import { requestError } from "./errors.ts";
import type { GetDataResult } from "./operations.ts";

/** One server: its id, whether it votes, where other servers reach it and where clients do, if its line says so. */
export type EnsembleMember = Member;

/** What `getConfig` and `reconfig` give. */
export interface EnsembleConfig {
  /** As in a dynamic configuration file, with the version as its last line; empty where a server runs alone. */
  config: string;
  /** The zxid of the change that made it: what `reconfig` takes as `fromConfig`. 0 before the first. */
  version: number;
  /** By id. */
  members: readonly EnsembleMember[];
  stat: Stat;
}

/** @throws DataInconsistencyError when the text makes no sense */
export function ensembleConfig(op: string, { data, stat }: GetDataResult): EnsembleConfig {
  const config = data?.toString("utf8") ?? "";
  const membership = parseMembership(config);
  if ("problem" in membership) throw requestError(ErrorCode.DATAINCONSISTENCY, { op, detail: membership.problem });
  return { config, version: membership.version, members: membership.members, stat };
}
