import type { ServerView } from "@vivarium/client";
import { releaseOf } from "../apache-version.ts";
import { MIN_FAILOVER_VOTERS } from "../doctor/failover.ts";

type Member = Pick<ServerView, "id" | "role" | "client" | "state" | "version">;

export const implementationOf = ({ version }: Member) =>
  releaseOf(version) === "vivarium" ? "Vivarium" : "Apache ZooKeeper";

/** Says what is left to do in the ensemble after `self` has been migrated. */
export function remainingSteps(
  { self, others }: { readonly self: Member; readonly others: readonly Member[] },
  { isBack, hasFastFailover }: { readonly isBack: boolean; readonly hasFastFailover: boolean },
): string[] {
  const old = isBack ? "Vivarium" : "Apache ZooKeeper";
  // The leader is migrated last, so that leadership changes only once.
  const remaining = others
    .filter((server) => server.version !== null && implementationOf(server) === old)
    .sort((a, b) => Number(a.state === "leader") - Number(b.state === "leader"))
    .map(({ id, client, state }) => `${id} at ${client}${state === "leader" ? " (the leader)" : ""}`);
  if (remaining.length > 0) return [`Next, run the same command on server ${remaining.join("; then server ")}.`];
  const unknown = others.filter(({ version }) => version === null).map(({ id }) => id);
  const status =
    unknown.length === 0
      ? `No other member runs ${old}.`
      : `Check whether server ${unknown.join(" or ")} still runs ${old}; its version could not be read.`;
  const voters = [self, ...others].filter(({ role }) => role === "participant");
  if (isBack || hasFastFailover || voters.length < MIN_FAILOVER_VOTERS) return [status];
  const when = unknown.length === 0 ? "Finally" : `Once no member runs ${old}`;
  return [
    status,
    `${when}, set fastFailover=true on every voter and observer, and do a rolling restart. A hung leader is then replaced after about 2 seconds instead of syncLimit ticks. See docs/operations/failure-detection.md#fast-failover.`,
  ];
}
