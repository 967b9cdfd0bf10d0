import type { Responses } from "@vivarium/gateway/responses";
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { formatCount } from "../components/format.ts";
import { Loading } from "../components/loading.tsx";
import { Time } from "../components/time.tsx";
import { usePolled } from "../components/use-polled.ts";
import { getJson } from "../gateway/nodes.ts";
import { BasePathField, FailedSearch, IncompleteSearch } from "../recipes/base-path.tsx";
import { ForgetButton } from "../recipes/forget-button.tsx";
import { type Service, searchWithKnownServices, withoutForgotten } from "../recipes/known-services.ts";
import { linkTo, linkToNode } from "../router.ts";
import { FirstSteps } from "./first-steps.tsx";
import { foldLocks } from "./lock-rows.ts";
import {
  applicationProblems,
  ensembleProblems,
  nameOfServer,
  type Problem,
  toneOfServer,
  uncheckedParts,
} from "./problems.ts";

type Found = Omit<Responses["overview"], "services"> & { readonly services: Service[] };

const POLL_INTERVAL_MS = 3000;
/** The number of rows in a list before it is expanded. */
const MAX_SHOWN = 8;
const SOUGHT = "services, queues, leaders, groups, held locks or cluster jobs";

async function search(path: string, signal: AbortSignal): Promise<Found & { readonly isEmpty: boolean }> {
  const found = await searchWithKnownServices(path, signal);
  const mayBeEmpty = path === "/" && found.isComplete && found.services.length === 0;
  const root = mayBeEmpty ? await getJson("children", { path, query: { limit: 2 }, signal }) : undefined;
  return { ...found, isEmpty: root?.children.every(({ name }) => name === "zookeeper") ?? false };
}

/** The first page: what needs attention, the state of the servers, and what runs below a base path. */
export function OverviewPage({ base }: { readonly base: string }) {
  const ensemble = usePolled("ensemble", POLL_INTERVAL_MS, (signal) => getJson("ensemble", { signal }), {
    keepsRate: true,
  });
  const metrics = usePolled("metrics", POLL_INTERVAL_MS, (signal) => getJson("ensemble/metrics", { signal }), {
    keepsRate: true,
  });
  const { value, problem, isLoading } = usePolled(base, POLL_INTERVAL_MS, (signal) => search(base, signal));
  const found = value && { ...value, services: withoutForgotten(value.services) };
  const unchecked = uncheckedParts(ensemble.value, metrics.problem ?? metrics.value, found?.queues ?? []);
  const problems = [
    ...(ensemble.problem === undefined ? [] : [{ text: ensemble.problem }]),
    ...ensembleProblems(ensemble.value, metrics.value),
    ...(found === undefined ? [] : applicationProblems(found)),
  ];
  const addresses = ensemble.value?.servers.flatMap(({ client }) => client ?? []) ?? [];
  const connectString = (addresses.join() || "HOST:PORT") + (ensemble.value?.chroot ?? "");
  return (
    <main class="overview">
      <div class="page-head">
        <h1>Overview</h1>
        <span class="spacer" />
        <BasePathField view="overview" base={base} />
      </div>
      <Panel title="Problems" rows={problems} isAlarming>
        {describeProblem}
      </Panel>
      <Panel title="Not checked" rows={unchecked}>
        {describeProblem}
      </Panel>
      {ensemble.value !== undefined && ensemble.problem === undefined && <Servers servers={ensemble.value.servers} />}
      {isLoading && <Loading>{`Searching for ${SOUGHT}…`}</Loading>}
      <FailedSearch problem={problem} hasResult={found !== undefined} />
      {found?.isComplete === false && <IncompleteSearch />}
      <div class="cards">
        {found?.isEmpty ? <FirstSteps servers={connectString} /> : found && <Recipes found={found} base={base} />}
      </div>
    </main>
  );
}

function describeProblem({ path, view, text }: Problem) {
  return (
    <span class="finding">
      <a href={path === undefined ? linkTo({ view: view ?? "ensemble" }) : linkToNode(path)}>{path ?? text}</a>
      {path !== undefined && ` ${text}`}
    </span>
  );
}

function Servers({ servers }: Pick<Responses["ensemble"], "servers">) {
  const servingCount = servers.filter(({ isServing }) => isServing).length;
  const unknownCount = servers.filter(({ state }) => state === "unknown").length;
  return (
    <section class="panel servers-summary" aria-label="Ensemble">
      <h2>
        <a href={linkTo({ view: "ensemble" })}>Ensemble</a>
      </h2>
      <span class="muted">
        {servingCount} of {formatCount(servers.length, "server")} serving
        {unknownCount > 0 && `, ${unknownCount} unknown`}
      </span>
      <span class="spacer" />
      {servers.map((server) => {
        const { id, client, state } = server;
        return (
          <span key={client ?? id} class={`tag ${toneOfServer(server)}`}>
            {nameOfServer(server)}: {state}
          </span>
        );
      })}
    </section>
  );
}

/** Sorts by a number, highest first. Rows with equal numbers stay in the order of their paths. */
const mostFirst = <Row,>(rows: readonly Row[], countOf: (row: Row) => number): Row[] =>
  [...rows].sort((a, b) => countOf(b) - countOf(a));

function Recipes({ found, base }: { readonly found: Found; readonly base: string }) {
  const { services, queues, elections, groups, locks, jobs, isComplete } = found;
  if ([services, queues, elections, groups, locks, jobs].every(({ length }) => length === 0)) {
    return (
      <p class="hint">
        No {SOUGHT} were found {isComplete ? `below ${base}` : "in the part that was searched"}.{" "}
        <a href={linkToNode(base)}>Browse the nodes</a>
      </p>
    );
  }
  return (
    <>
      <Panel title="Services" rows={mostFirst(services, ({ instances }) => Number(instances === 0))}>
        {({ path, instances, isRemembered }) => (
          <NodeRow path={path}>
            {isRemembered && <ForgetButton path={path} />}
            <span class={instances === 0 ? "tag danger" : "muted"}>{formatCount(instances, "instance")}</span>
          </NodeRow>
        )}
      </Panel>
      <Panel title="Queues" rows={mostFirst(queues, ({ dead, stalledMs }) => Number(Boolean(dead || stalledMs)))}>
        {({ path, items, running, dead, stalledMs }) => (
          <NodeRow path={path}>
            {stalledMs !== null && <span class="tag danger">stalled</span>}
            {!!dead && <span class="tag danger">{dead.toLocaleString("en")} dead</span>}
            <span class="muted">
              {items === null ? "unknown length" : formatCount(items, "item")}
              {!!running && `, ${running.toLocaleString("en")} running`}
            </span>
          </NodeRow>
        )}
      </Panel>
      <Panel title="Leaders" rows={elections}>
        {({ path, holder, waiting }) => (
          <NodeRow path={path}>
            <Holder name={holder} />
            <span class="muted">{formatCount(waiting, "other candidate")}</span>
          </NodeRow>
        )}
      </Panel>
      <Panel title="Groups" rows={groups}>
        {({ path, members, names }) => (
          <NodeRow path={path}>
            {names.map((name, index) => (
              <Holder key={index} name={name} />
            ))}
            <span class="muted">
              {names.length < members && "… "}
              {formatCount(members, "member")}
            </span>
          </NodeRow>
        )}
      </Panel>
      <Panel title="Held locks" rows={mostFirst(foldLocks(locks), ({ waiting }) => waiting)} total={locks.length}>
        {({ path, count, holders, hasMoreHolders, waiting }) => (
          <NodeRow path={path}>
            {holders.map(({ name, held }) => (
              <Holder key={name} name={name} count={count > 1 ? held : undefined} />
            ))}
            {count > 1 && (
              <span class="muted">
                {hasMoreHolders && "… "}
                {formatCount(count, "lock")}
              </span>
            )}
            {waiting > 0 && <span class="muted">{waiting.toLocaleString("en")} waiting</span>}
          </NodeRow>
        )}
      </Panel>
      <Panel title="Cluster jobs" rows={jobs}>
        {({ path, lastRunMs }) => (
          <NodeRow path={path}>
            <span class="muted">
              last run <Time ms={lastRunMs} showsDate />
            </span>
          </NodeRow>
        )}
      </Panel>
    </>
  );
}

function Holder({ name, count }: { readonly name: string | null; readonly count?: number | undefined }) {
  return name ? (
    <span class="tag primary holder" title={name}>
      <span>{name}</span>
      {count !== undefined && `: ${count.toLocaleString("en")}`}
    </span>
  ) : null;
}

function NodeRow({ path, children }: { readonly path: string; readonly children: ComponentChildren }) {
  return (
    <>
      <a href={linkToNode(path)}>{path}</a>
      <span class="facts">{children}</span>
    </>
  );
}

interface PanelProps<Row> {
  readonly title: string;
  readonly rows: readonly Row[];
  /** Default: the number of rows. */
  readonly total?: number;
  readonly isAlarming?: boolean;
  readonly children: (row: Row) => ComponentChildren;
}

/** A card with a list. It is hidden while it has no rows. */
function Panel<Row extends { readonly path?: string }>({
  title,
  rows,
  total = rows.length,
  isAlarming,
  children,
}: PanelProps<Row>) {
  const [showsAll, setShowsAll] = useState(false);
  if (rows.length === 0) return null;
  const shown = showsAll ? rows : rows.slice(0, MAX_SHOWN);
  return (
    <section class={isAlarming ? "panel alarming" : "panel"} aria-label={title}>
      <header>
        <h2>{title}</h2>
        <span class="spacer" />
        <strong class="total">{total.toLocaleString("en")}</strong>
      </header>
      <ul>
        {shown.map((row, index) => (
          <li key={"text" in row ? index : row.path}>{children(row)}</li>
        ))}
      </ul>
      {shown.length < rows.length && (
        <button type="button" class="link" onClick={() => setShowsAll(true)}>
          Show {(rows.length - shown.length).toLocaleString("en")} more
        </button>
      )}
    </section>
  );
}
