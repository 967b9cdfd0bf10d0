import { SessionLink, WithAddresses } from "../clients/session-link.tsx";
import { Time } from "../components/time.tsx";
import type { Stat } from "../gateway/nodes.ts";

const hex = (zxid: number): string => `0x${zxid.toString(16)}`;

/** Shows the Stat of a znode. */
export function DetailsPanel({ stat }: { readonly stat: Stat }) {
  const time = (ms: number) => <Time ms={ms || null} />;
  const rows = [
    ["Created", time(stat.ctime), hex(stat.czxid)],
    ["Modified", time(stat.mtime), hex(stat.mzxid)],
    ["Data version", stat.version, ""],
    ["Children", stat.numChildren.toLocaleString("en"), hex(stat.pzxid)],
    ["Children version", stat.cversion, ""],
    ["ACL version", stat.aversion, ""],
    ...(stat.ephemeralOwner === "0x0"
      ? []
      : [["Ephemeral owner", <Owner key="owner" session={stat.ephemeralOwner} />, ""]]),
  ] as const;
  return (
    <section class="panel" aria-label="Details">
      <header>
        <h2>Details</h2>
      </header>
      <dl class="details">
        {rows.map(([name, value, zxid]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>
              {value}
              {zxid !== "" && (
                <code class="muted" title="zxid">
                  {zxid}
                </code>
              )}
            </dd>
          </div>
        ))}
      </dl>
    </section>
  );
}

function Owner({ session }: { readonly session: string }) {
  return (
    <WithAddresses sessions={[session]}>
      <SessionLink session={session} showsBoth />
    </WithAddresses>
  );
}
