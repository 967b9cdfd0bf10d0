import type { Responses } from "@vivarium/gateway/responses";
import { useState } from "preact/hooks";
import { formatCount, formatSize } from "../components/format.ts";
import { Loading } from "../components/loading.tsx";
import { usePolled } from "../components/use-polled.ts";
import { getJson } from "../gateway/nodes.ts";
import { linkToNode } from "../router.ts";

type Report = Responses["ensemble/tenants"];
type Tenant = Report["tenants"][number];

const POLL_INTERVAL_MS = 3000;
const MAX_ROWS = 100;
/** The share of a limit from which its bar is highlighted. */
const NEAR_LIMIT = 0.9;

const formatNumber = (value: number): string => value.toLocaleString("en");

interface Column {
  readonly label: string;
  readonly usageOf: (tenant: Tenant) => number;
  readonly limit?: keyof Tenant["limits"];
  readonly format?: (value: number) => string;
}

const REQUEST_RATE: Column = { label: "Requests/s", usageOf: ({ perSecond }) => perSecond?.requests ?? 0 };
const COLUMNS: readonly Column[] = [
  REQUEST_RATE,
  { label: "Busiest server/s", usageOf: ({ perSecond }) => perSecond?.busiestServer ?? 0, limit: "rate" },
  { label: "Requests", usageOf: ({ requests }) => requests },
  { label: "Throttled", usageOf: ({ throttled }) => throttled },
  { label: "Znodes", usageOf: ({ znodes }) => znodes, limit: "znodes" },
  { label: "Data", usageOf: ({ bytes }) => bytes, limit: "bytes", format: formatSize },
  { label: "Sessions", usageOf: ({ sessions }) => sessions },
];

/** Shows each tenant's usage against its limits, the busiest tenant first. */
export function TenantsPage() {
  const [search, setSearch] = useState("");
  const { value, problem, isLoading } = usePolled("tenants", POLL_INTERVAL_MS, (signal) =>
    getJson("ensemble/tenants", { query: { rates: true }, signal }),
  );
  const report = problem === undefined ? value : undefined;
  return (
    <main>
      <div class="page-head">
        <h1>Tenants</h1>
        {isLoading && <Loading>Measuring requests…</Loading>}
        {report !== undefined && <span class="muted">{summaryOf(report)}</span>}
        <span class="spacer" />
        <input
          type="search"
          aria-label="Search tenants"
          placeholder="Name or path"
          value={search}
          onInput={({ currentTarget }) => setSearch(currentTarget.value)}
        />
      </div>
      {(problem === undefined ? problemsOf(report) : [problem]).map((message) => (
        <p key={message} class="conflict" role="alert">
          {message}
        </p>
      ))}
      {report?.isComplete === true && report.tenants.length === 0 && (
        <p class="muted">
          Add a tenant with <code>vivarium tenant add</code>.
        </p>
      )}
      {report !== undefined && report.tenants.length > 0 && <Table {...report} search={search.trim()} />}
    </main>
  );
}

function summaryOf({ tenants, servers, isComplete }: Report): string {
  const reported = servers.filter(({ state }) => state === "reported").length;
  if (reported === 0) return "tenants: unknown";
  const source = `${isComplete ? "" : `${reported} of `}${formatCount(servers.length, "server")}`;
  return `${formatCount(tenants.length, "tenant")} on ${source}`;
}

function problemsOf(report: Report | undefined): string[] {
  if (report === undefined || report.isComplete) return [];
  const effect = report.tenants.length === 0 ? [] : ["Servers are missing from the counts of requests and sessions."];
  return [[...effect, ...report.problems].join(" ")];
}

/** A server path. It is a link unless it is outside the gateway's chroot. */
function Path({ path, chroot }: { readonly path: string; readonly chroot: string }) {
  const isInside = `${path}/`.startsWith(`${chroot}/`);
  return <div class="mono">{isInside ? <a href={linkToNode(path.slice(chroot.length) || "/")}>{path}</a> : path}</div>;
}

function Table({ tenants, chroot, search }: Report & { readonly search: string }) {
  const [order, setOrder] = useState(REQUEST_RATE);
  const matching = tenants
    .filter(({ name, path }) => `${name} ${path}`.toLowerCase().includes(search.toLowerCase()))
    .sort((a, b) => order.usageOf(b) - order.usageOf(a) || b.requests - a.requests);
  if (matching.length === 0) return <p class="muted">No tenant matches the search.</p>;
  return (
    <>
      <div class="panel table">
        <table class="tenants">
          <thead>
            <tr>
              <th>Tenant</th>
              {COLUMNS.map((column) => (
                <th key={column.label} class="number" aria-sort={column === order ? "descending" : undefined}>
                  <button type="button" class="link" onClick={() => setOrder(column)}>
                    {column.label}
                  </button>
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {matching.slice(0, MAX_ROWS).map((tenant) => (
              <tr key={tenant.name}>
                <td class="stretch" title={`${tenant.name}: ${tenant.path}`}>
                  {tenant.name} {tenant.isRemoved && <span class="tag">removed</span>}
                  <Path path={tenant.path} chroot={chroot} />
                </td>
                {COLUMNS.map((column) => (
                  <Usage key={column.label} tenant={tenant} column={column} />
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {matching.length > MAX_ROWS && (
        <p class="muted">
          Showing the top {MAX_ROWS} of {formatNumber(matching.length)}. Search, or sort by another column, to see
          others.
        </p>
      )}
    </>
  );
}

function Usage({ tenant, column }: { readonly tenant: Tenant; readonly column: Column }) {
  const { format = formatNumber } = column;
  const used = column.usageOf(tenant);
  const limit = column.limit && tenant.limits[column.limit];
  if (limit === undefined) return <td class="number">{format(used)}</td>;
  return (
    <td class="number">
      {format(used)} <span class="muted">of {format(limit)}</span>
      <div class={used >= NEAR_LIMIT * limit ? "usage-bar near-limit" : "usage-bar"}>
        <div style={{ width: `${Math.min(100, (100 * used) / limit)}%` }} />
      </div>
    </td>
  );
}
