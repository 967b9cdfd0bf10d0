/** Why the servers refuse a change of their members, and what to do about it. */
import {
  BadArgumentsError,
  BadVersionError,
  NewConfigNoQuorumError,
  NoAuthError,
  ReconfigDisabledError,
  ReconfigInProgressError,
  RequestError,
  UnimplementedError,
} from "@vivarium/client";
import { ChangeRefused } from "./member-changes.ts";

const reasons: readonly (readonly [new (...given: never[]) => Error, string])[] = [
  [
    ReconfigDisabledError,
    "The servers do not let their members change. Write reconfigEnabled=true into the zoo.cfg of each, and restart them one after the other.",
  ],
  [
    NoAuthError,
    "Only who may write /zookeeper/config changes members, which is the super user at first. Put super:PASSWORD into VIVARIUM_AUTH, or into a file for --auth-file; the servers know it by DigestAuthenticationProvider.superDigest.",
  ],
  [
    NewConfigNoQuorumError,
    "Too few of the servers that would vote are connected to the leader, synced and responding. Start those that vivarium member list shows as down, and try again. If all are up and you are promoting an observer that runs Apache ZooKeeper, has an Apache leader or syncs from a follower: remove it, leave it running, and add it as a participant.",
  ],
  [ReconfigInProgressError, "Another change of the members is under way. Try again in a moment."],
  [BadVersionError, "Somebody else has just changed the members. Look at vivarium member list, and try again."],
  [
    BadArgumentsError,
    "The servers refuse such a membership. An ensemble keeps two voters unless its servers have standaloneEnabled=false, and no two servers share an address.",
  ],
  [UnimplementedError, "This server runs alone, or is older than ZooKeeper 3.5, and has no members to change."],
];

/** Undefined for what is no refusal, but a fault. */
export function explainChangeFailure(error: unknown): string | undefined {
  if (error instanceof ChangeRefused) return error.message;
  const reason = reasons.find(([kind]) => error instanceof kind)?.[1];
  if (reason !== undefined) return reason;
  return error instanceof RequestError
    ? `${error.message}. vivarium member list shows how the servers are.`
    : undefined;
}
