import { useState } from "preact/hooks";
import { Time } from "../components/time.tsx";
import { usePolled } from "../components/use-polled.ts";
import { getJson } from "../gateway/nodes.ts";
import { ContendersPanel, GroupPanel, ServicePanel } from "./member-views.tsx";
import { QueuePanel } from "./queue-panel.tsx";

const POLL_INTERVAL_MS = 2000;
/** The number of rows at first, and after each "Show more". */
const LIMITS = [10, 100, 1000];

/** Shows a node as the recipe whose layout it has, and nothing for any other node. */
export function RecipePanel({ path }: { readonly path: string }) {
  const [step, setStep] = useState(0);
  const [changeCount, setChangeCount] = useState(0);
  const { value: view, problem } = usePolled(`${step} ${changeCount}`, POLL_INTERVAL_MS, async (signal) => {
    return (await getJson("recipes", { path, query: { limit: LIMITS[step] ?? 1 }, signal })).recipe;
  });
  if (view === undefined && problem !== undefined)
    return <p class="hint">Whether this is a service, an election or a queue is unknown. {problem}</p>;
  if (view === undefined || view === null) return null;
  const onShowMore = step < LIMITS.length - 1 ? () => setStep(step + 1) : undefined;
  return (
    <div class="recipe-view">
      {problem !== undefined && <p class="conflict">This view is not up to date. {problem}</p>}
      {view.type === "service" && <ServicePanel view={view} onShowMore={onShowMore} />}
      {view.type === "group" && <GroupPanel view={view} onShowMore={onShowMore} />}
      {view.type === "job" && <JobPanel lastRunMs={view.lastRunMs} />}
      {view.type === "queue" && (
        <QueuePanel view={view} onShowMore={onShowMore} onChanged={() => setChangeCount((count) => count + 1)} />
      )}
      {"contenders" in view && <ContendersPanel view={view} onShowMore={onShowMore} />}
    </div>
  );
}

function JobPanel({ lastRunMs }: { readonly lastRunMs: number }) {
  return (
    <section class="panel recipe" aria-label="Cluster job">
      <header>
        <h2>Cluster job</h2>
        <span>
          Last run <Time ms={lastRunMs} showsDate />
        </span>
      </header>
      <p class="hint">This is the last tick that a process has claimed. Whether the job succeeded is not recorded.</p>
    </section>
  );
}
