import { useRef, useState } from "preact/hooks";
import { SessionLink, WithAddresses } from "../clients/session-link.tsx";
import { Loading } from "../components/loading.tsx";
import { Time } from "../components/time.tsx";
import { usePolled } from "../components/use-polled.ts";
import { getJson } from "../gateway/nodes.ts";
import { describeDeadlock } from "../overview/problems.ts";
import { FailedSearch } from "../recipes/base-path.tsx";
import { currentRoute, linkToNode } from "../router.ts";
import { Handovers, type TimedLock } from "./handovers.ts";

type Contender = TimedLock["holders"][number];

const POLL_INTERVAL_MS = 2000;
/** The number of holders or waiters shown before the list is expanded. */
const MAX_SHOWN = 5;

/** What the holders and the others are called, by the kind of the first holder. */
const TITLES: Readonly<Record<string, readonly [string, string]>> = {
  candidate: ["Leader", "Candidates"],
  member: ["Members", "Waiting"],
  job: ["Running", "Waiting"],
};

/** Shows the holders and waiters of all locks, and any deadlocks. The user can limit it to the selected subtree. */
export function LocksPage() {
  const { path: selected } = currentRoute.value;
  const [isLimited, setLimited] = useState(false);
  const path = isLimited ? selected : "/";
  const handovers = useRef(new Handovers());
  const {
    value: latest,
    problem,
    isLoading,
  } = usePolled(path, POLL_INTERVAL_MS, async (signal) => {
    const report = await getJson("locks", { path, query: { recursive: true }, signal });
    return { ...report, locks: handovers.current.observe(report.locks, Date.now()) };
  });
  const value = isLoading ? undefined : latest;
  const locks = value?.locks ?? [];
  const shown = [...locks.flatMap(({ holders }) => holders), ...locks.flatMap(({ waiting }) => waiting)];
  return (
    <main>
      <div class="page-head">
        <h1>Locks</h1>
        <span class="muted">
          {path === "/" ? (
            "in the whole tree"
          ) : (
            <>
              below <code>{path}</code>
            </>
          )}
        </span>
        <span class="spacer" />
        {selected !== "/" && (
          <button type="button" data-repeatable onClick={() => setLimited(!isLimited)}>
            {isLimited ? "Show the whole tree" : "Only below the selected node"}
          </button>
        )}
      </div>
      {isLoading ? (
        <Loading>Scanning for locks…</Loading>
      ) : (
        <FailedSearch problem={problem} hasResult={value !== undefined} />
      )}
      {value?.isComplete === false && (
        <p class="hint">
          The tree is too large to scan completely, or you may not read all of it. Select a deeper node, and show only
          the locks below it.
        </p>
      )}
      {value?.deadlocks.map((cycle) => (
        <p key={cycle[0]?.waitsFor} class="conflict" role="alert">
          <strong>Deadlock:</strong> {describeDeadlock(cycle)}
        </p>
      ))}
      {!!value?.deadlocks.length && (
        <p class="hint">
          Elections with Curator's LeaderSelector or kazoo's Election look like locks. If one of these paths is such an
          election, its cycle does not block anyone.
        </p>
      )}
      {value?.locks.length === 0 && (
        <p class="muted">No locks were found. This view shows the locks, elections and semaphores of all clients.</p>
      )}
      {locks.length > 0 && (
        <p class="hint">
          ZooKeeper records when a lock was requested. When it was acquired is known only if this page saw the handover.
        </p>
      )}
      <WithAddresses sessions={shown.map(({ session }) => session)}>
        <div class="cards locks">
          {value?.locks.map((lock) => (
            <LockCard key={lock.path} {...lock} />
          ))}
        </div>
      </WithAddresses>
    </main>
  );
}

function LockCard({ path, holders, waiting }: TimedLock) {
  const [holdersTitle, waitingTitle] = TITLES[holders[0]?.kind ?? ""] ?? ["Held by", "Waiting"];
  return (
    <section class="panel" aria-label={path}>
      <header>
        <h2>
          <a href={linkToNode(path)}>{path}</a>
        </h2>
        <span class="spacer" />
        <span class="muted">
          {waiting.length === 0 ? "no waiters" : `${waiting.length.toLocaleString("en")} waiting`}
        </span>
      </header>
      <Contenders title={holdersTitle} all={holders} />
      {waiting.length > 0 && <Contenders title={waitingTitle} all={waiting} />}
    </section>
  );
}

function Contenders({ title, all }: { readonly title: string; readonly all: readonly Contender[] }) {
  const [showsAll, setShowsAll] = useState(false);
  const visibleContenders = showsAll ? all : all.slice(0, MAX_SHOWN);
  return (
    <dl class="details">
      {visibleContenders.map(({ path, kind, holder, session, since, acquiredMs }, nth) => (
        <div key={path}>
          <dt>{nth === 0 ? title : ""}</dt>
          <dd>
            <a href={linkToNode(path)}>{holder || "(no name)"}</a>
            {kind === "shared" && <span class="tag">shared</span>}
            <SessionLink session={session === "0x0" ? null : session} />
            <span class="muted">
              {acquiredMs === undefined ? "requested" : "acquired"} <Time ms={acquiredMs ?? since} />
            </span>
          </dd>
        </div>
      ))}
      {visibleContenders.length < all.length && (
        <button type="button" class="subtle" onClick={() => setShowsAll(true)}>
          {(all.length - visibleContenders.length).toLocaleString("en")} more
        </button>
      )}
    </dl>
  );
}
