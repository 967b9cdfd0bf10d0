import type { TenantUsage } from "@vivarium/core/protocol";
import { AdminClient, BackupError } from "@vivarium/server/internal/backup";
import { pathText } from "@vivarium/server/internal/data-files";
import type { CommandLine, Invocation } from "../command-line.ts";
import { ExitCode } from "../exit-code.ts";
import { tableText } from "../table.ts";
import { readAdminUrl } from "./admin-url.ts";
import { readAdminIdentity } from "./client-options.ts";

/** These options are forwarded as query parameters, and the server validates them. */
const PARAMETERS = ["seconds", "depth", "rows", "by"];
const DEFAULT_ROWS = 10;
/** The most rows that a server returns. */
const MAX_ROWS = 1000;

interface Row {
  readonly name: string;
  readonly reads: number;
  readonly writes: number;
  readonly bytes: number;
}

/** One server's response. A tenant's `requests` and `throttled` cover the sampling time. Version 1.0 has no tenants. */
interface Sample {
  readonly seconds: number;
  readonly paths: readonly Row[];
  readonly clients: readonly Row[];
  readonly tenants?: readonly TenantUsage[];
}

interface TenantRow extends TenantUsage {
  /** The most requests on one server, which is what the rate limit applies to. */
  readonly maxServerRequests: number;
}

/** `vivarium top`: runs the admin command `top` on each server, and prints the sums as tables. */
export async function topCommand({ line, terminal }: Invocation): Promise<ExitCode> {
  const { servers, query, rowCount, by } = await readPlan(line);
  const results = await Promise.allSettled(servers.map((server) => takeSample(server, query)));
  const samples: Sample[] = [];
  for (const result of results) {
    if (result.status === "fulfilled") samples.push(result.value);
    else if (result.reason instanceof BackupError) terminal.printError(`vivarium top: ${result.reason.message}\n`);
    else throw result.reason;
  }
  if (samples[0] === undefined) return ExitCode.unexpected;
  const { seconds } = samples[0];
  const busiest = (kind: "paths" | "clients") =>
    sumRows(
      samples.flatMap((sample) => sample[kind]),
      by,
    ).slice(0, rowCount);
  const top = { seconds, paths: busiest("paths"), clients: busiest("clients"), tenants: sumTenants(samples) };
  if (line.has("json")) {
    terminal.print(`${JSON.stringify(top)}\n`);
  } else {
    terminal.print(`${table("path", top.paths, seconds)}\n${table("client", top.clients, seconds)}`);
    if (top.tenants.length > 0) terminal.print(`\n${tenantTable(top.tenants.slice(0, rowCount), seconds)}`);
    if (top.tenants.length > rowCount)
      terminal.print(`${rowCount} of ${top.tenants.length} tenants; --json lists all\n`);
  }
  if (samples.length === servers.length) return ExitCode.ok;
  terminal.printError(`vivarium top: the result covers only ${samples.length} of ${servers.length} servers\n`);
  return ExitCode.unexpected;
}

async function readPlan(line: CommandLine) {
  const urls = [...new Set(line.operands.map(readAdminUrl))];
  const parameters = PARAMETERS.flatMap((name) => line.values(name).map((value) => [name, value]));
  const query = new URLSearchParams(Object.fromEntries(parameters));
  const rowCount = Number(query.get("rows") ?? DEFAULT_ROWS);
  // A path can be among the busiest in total without being so on every server.
  if (urls.length > 1 && Number.isInteger(rowCount) && rowCount > 0)
    query.set("rows", String(Math.max(rowCount, MAX_ROWS)));
  const identity = await readAdminIdentity(line, urls);
  return { servers: urls.map((url) => new AdminClient(url, identity)), query, rowCount, by: query.get("by") };
}

async function takeSample(server: AdminClient, query: URLSearchParams): Promise<Sample> {
  const sample = await server.json<Sample>(`top?${query}`);
  if (sample !== null) return sample;
  throw new BackupError(`${server.url} does not support the top command`, "Pass the URL of a Vivarium admin server.");
}

/** Adds up the rows of the same name, and returns the busiest first. */
function sumRows(rows: readonly Row[], by: string | null): Row[] {
  const weightOf = (row: Row) =>
    by === "reads" || by === "writes" || by === "bytes" ? row[by] : row.reads + row.writes;
  return Array.from(
    Map.groupBy(rows, ({ name }) => name),
    ([name, group]) => ({
      name,
      reads: sumOf(group, "reads"),
      writes: sumOf(group, "writes"),
      bytes: sumOf(group, "bytes"),
    }),
  ).sort((a, b) => weightOf(b) - weightOf(a));
}

/** Adds up what each server counts separately, and returns the busiest tenant first. */
function sumTenants(samples: readonly Sample[]): TenantRow[] {
  const byName = Map.groupBy(
    samples.flatMap(({ tenants = [] }) => tenants),
    ({ name }) => name,
  );
  return Array.from(byName.values(), (group) => ({
    ...(group[0] as TenantUsage),
    sessions: sumOf(group, "sessions"),
    requests: sumOf(group, "requests"),
    throttled: sumOf(group, "throttled"),
    maxServerRequests: Math.max(...group.map(({ requests }) => requests)),
  })).sort((a, b) => b.requests - a.requests || a.name.localeCompare(b.name));
}

function sumOf<Key extends string>(rows: readonly Record<Key, number>[], key: Key): number {
  return rows.reduce((sum, row) => sum + row[key], 0);
}

function table(nameColumn: string, rows: readonly Row[], seconds: number): string {
  const cells = rows.map(({ name, reads, writes, bytes }) => [
    ...[reads, writes, bytes].map((count) => Math.ceil(count / seconds)),
    name.split(" ").map(pathText).join(" "),
  ]);
  return tableText(["reads/s", "writes/s", "bytes/s", nameColumn], cells);
}

function tenantTable(tenants: readonly TenantRow[], seconds: number): string {
  const perSecond = (count: number) => Math.ceil(count / seconds);
  const columns = [
    "requests/s",
    "throttled/s",
    "busiest server",
    "limit",
    "znodes",
    "limit",
    "bytes",
    "limit",
    "sessions",
    "tenant",
  ];
  const cells = tenants.map(({ name, isRemoved, limits, ...usage }) => [
    ...[usage.requests, usage.throttled, usage.maxServerRequests].map(perSecond),
    limits.rate ?? null,
    usage.znodes,
    limits.znodes ?? null,
    usage.bytes,
    limits.bytes ?? null,
    usage.sessions,
    isRemoved ? `${name} (removed)` : name,
  ]);
  return tableText(columns, cells);
}
