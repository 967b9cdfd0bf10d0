import type { Responses } from "@vivarium/gateway/responses";
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { formatCount } from "../components/format.ts";
import { Loading } from "../components/loading.tsx";
import { usePolled } from "../components/use-polled.ts";
import { getJson } from "../gateway/nodes.ts";
import { BasePathField, IncompleteSearch } from "../recipes/base-path.tsx";
import { linkTo, linkToNode } from "../router.ts";
import { FirstSteps } from "./first-steps.tsx";
import { applicationProblems, ensembleProblems, nameOfServer, type Problem } from "./problems.ts";

type Found = Responses["overview"];

const POLL_INTERVAL_MS = 3000;
/** The number of rows in a list before it is expanded. */
const MAX_SHOWN = 8;

async function search(path: string, signal: AbortSignal): Promise<Found & { readonly isEmpty: boolean }> {
  const found = await getJson("overview", { path, signal });
  const mayBeEmpty = path === "/" && found.isComplete;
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
  const { value: found, problem, isLoading } = usePolled(base, POLL_INTERVAL_MS, (signal) => search(base, signal));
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
      {problems.length > 0 && <Problems problems={problems} />}
      {ensemble.value !== undefined && <Servers servers={ensemble.value.servers} />}
      {isLoading && <Loading>Searching for services, queues, leaders and locks…</Loading>}
      {problem !== undefined && <p class="problem">{problem}</p>}
      {found?.isComplete === false && <IncompleteSearch />}
      <div class="cards">
        {found?.isEmpty ? <FirstSteps servers={connectString} /> : found && <Recipes {...found} />}
      </div>
    </main>
  );
}

function Problems({ problems }: { readonly problems: readonly Problem[] }) {
  return (
    <Panel title="Problems" rows={problems} isAlarming>
      {({ path, text }) => (
        <span>
          <a href={path === undefined ? linkTo({ view: "ensemble" }) : linkToNode(path)}>{path ?? text}</a>
          {path !== undefined && ` ${text}`}
        </span>
      )}
    </Panel>
  );
}

function Servers({ servers }: Pick<Responses["ensemble"], "servers">) {
  const servingCount = servers.filter(({ isServing }) => isServing).length;
  return (
    <section class="panel servers-summary" aria-label="Ensemble">
      <h2>
        <a href={linkTo({ view: "ensemble" })}>Ensemble</a>
      </h2>
      <span class="muted">
        {servingCount} of {formatCount(servers.length, "server")} serving
      </span>
      <span class="spacer" />
      {servers.map((server) => {
        const { id, client, state, isServing } = server;
        const tone = !isServing ? "danger" : /^(leader|standalone)$/.test(state) && "primary";
        return (
          <span key={client ?? id} class={`tag ${tone || ""}`}>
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

function Recipes({ services, queues, elections, locks }: Found) {
  return (
    <>
      <Panel title="Services" rows={mostFirst(services, ({ instances }) => Number(instances === 0))}>
        {({ path, instances }) => (
          <NodeRow path={path}>
            <span class={instances === 0 ? "tag danger" : "muted"}>{formatCount(instances, "instance")}</span>
          </NodeRow>
        )}
      </Panel>
      <Panel title="Queues" rows={mostFirst(queues, ({ dead }) => Number(Boolean(dead)))}>
        {({ path, items, running, dead }) => (
          <NodeRow path={path}>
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
      <Panel title="Contended locks" rows={mostFirst(locks, ({ waiting }) => waiting)}>
        {({ path, holders, holder, waiting }) => (
          <NodeRow path={path}>
            <Holder name={holders === 1 ? holder : formatCount(holders, "holder")} />
            <span class="muted">{waiting.toLocaleString("en")} waiting</span>
          </NodeRow>
        )}
      </Panel>
    </>
  );
}

function Holder({ name }: { readonly name: string | null }) {
  return name ? (
    <span class="tag primary holder" title={name}>
      {name}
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
  readonly isAlarming?: boolean;
  readonly children: (row: Row) => ComponentChildren;
}

function Panel<Row extends { readonly path?: string }>({ title, rows, isAlarming, children }: PanelProps<Row>) {
  const [showsAll, setShowsAll] = useState(false);
  const shown = showsAll ? rows : rows.slice(0, MAX_SHOWN);
  return (
    <section class={isAlarming ? "panel alarming" : "panel"} aria-label={title}>
      <header>
        <h2>{title}</h2>
        <span class="spacer" />
        <strong class="total">{rows.length.toLocaleString("en")}</strong>
      </header>
      {rows.length === 0 && <p class="hint">None found.</p>}
      <ul>
        {shown.map((row, index) => (
          <li key={row.path ?? index}>{children(row)}</li>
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
