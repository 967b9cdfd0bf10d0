import { type ClientLimit, failoverShortfalls } from "@vivarium/core/base";
import { bytesText, type Diagnosis, type Finding } from "./finding.ts";
import type { ServerInfo } from "./query-servers.ts";

/** For each limit, what it applies to, its name, and how to raise it. */
export const LIMIT_TEXTS: Readonly<Record<ClientLimit, { users: string; name: string; remedy: string }>> = {
  budget: { users: "connections and watches", name: "the memory budget", remedy: "Give every member more memory" },
  heap: {
    users: "watches",
    name: "the heap's share for watches",
    remedy: "Raise --max-old-space-size in NODE_OPTIONS",
  },
};

type Member = Pick<ServerInfo, "name" | "metrics"> & {
  readonly view: Pick<ServerInfo["view"], "isServing" | "client">;
};

/** Reports a member whose clients the other members could not carry. */
export function examineFailoverCapacity(members: readonly Member[]): Diagnosis {
  // A member without a known client port was not queried, and may be serving.
  const serving = members.filter(({ view }) => view.isServing || view.client === null);
  const findings = failoverShortfalls(serving, ({ metrics }, name) => metrics.get(name)).map(
    ({ limit, member, loadBytes, headroomBytes }): Finding => {
      const { users, name, remedy } = LIMIT_TEXTS[limit];
      return {
        kind: "failover-capacity",
        severity: "warning",
        where: member.name,
        cause: `If this member stops, the others may have too little memory for its ${users}, and would keep disconnecting clients.`,
        evidence: [
          `Its ${users} need ${bytesText(loadBytes)} of ${name}. The other members have ${bytesText(headroomBytes)} left together.`,
        ],
        remedy: `${remedy}, add members or observers, or reduce the ${users}. A restart moves clients too, so add capacity or reduce the load before a rolling restart. See ZooKeeperFailoverCapacityLow in docs/operations/monitoring.md.`,
      };
    },
  );
  return { findings, notes: [] };
}
