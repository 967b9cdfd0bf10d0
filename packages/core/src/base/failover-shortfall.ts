/** What limits the clients of a server: the memory budget, and the share of the heap that watches may take. */
const CLIENT_LIMITS = ["budget", "heap"] as const;
export type ClientLimit = (typeof CLIENT_LIMITS)[number];

/** With fewer members, the loss of one usually ends the quorum, whatever memory the other has. */
const MIN_MEMBERS = 3;

/** A member whose clients would not fit on the other members. */
export interface FailoverShortfall<Member> {
  readonly limit: ClientLimit;
  readonly member: Member;
  /** What its clients would need. */
  readonly loadBytes: number;
  /** What the other members have left together. */
  readonly headroomBytes: number;
}

/**
 * Returns, for each limit, the most loaded of the members whose clients the others could not carry. The others' headroom
 * is added up, because a client that a full server disconnects tries the next one. Nothing is reported unless every
 * member has the metrics, since an Apache member may have any headroom.
 *
 * The alert ZooKeeperFailoverCapacityLow makes the same comparison in PromQL.
 *
 * @param members the members that are serving, or may be
 * @param metricOf returns a value from a member's `mntr`, by its name without "zk_"
 */
export function failoverShortfalls<Member>(
  members: readonly Member[],
  metricOf: (member: Member, name: string) => number | string | undefined,
): FailoverShortfall<Member>[] {
  if (members.length < MIN_MEMBERS) return [];
  return CLIENT_LIMITS.flatMap((limit) => {
    const headroomOf = (member: Member) => Number(metricOf(member, `${limit}_client_headroom_bytes`));
    const totalBytes = members.reduce((sum, member) => sum + headroomOf(member), 0);
    if (Number.isNaN(totalBytes)) return [];
    return members
      .map((member) => ({
        limit,
        member,
        loadBytes: Number(metricOf(member, `${limit}_client_load_bytes`)),
        headroomBytes: totalBytes - headroomOf(member),
      }))
      .filter(({ loadBytes, headroomBytes }) => loadBytes > headroomBytes)
      .sort((a, b) => b.loadBytes - a.loadBytes)
      .slice(0, 1);
  });
}
