import type { TenantView } from "@vivarium/client/internal";
import type { CommandLine } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import { tableText } from "../../table.ts";
import { bytesText } from "../doctor/finding.ts";
import { describeMember } from "./tenant-members.ts";
import { printResult, readName, requireTenant, type TenantAction, warnAboutServers } from "./tenant-store.ts";

/** The request rates are measured over this time. */
const SAMPLE_MS = 1000;
const COLUMNS = ["tenant", "path", "znodes", "bytes", "sessions", "requests/s", "busiest server", "throttled/s"];

/** `vivarium tenant list` */
export function planList(line: CommandLine): TenantAction {
  const name = line.operands.length === 0 ? undefined : readName(line);

  return async (context) => {
    const { zk, terminal } = context;
    const view = await context.view(SAMPLE_MS);
    const tenants = view.tenants.filter((tenant) => name === undefined || tenant.name === name);
    const members = name === undefined ? undefined : (await requireTenant(zk, name)).tenant.members.map(describeMember);
    const tables = [tenants.length === 0 ? "There are no tenants.\n" : tableText(COLUMNS, tenants.map(rowOf))];
    const memberRows = members?.map(({ id, until }) => [id, until]) ?? [];
    if (memberRows.length > 0) tables.push(tableText(["member", "valid until"], memberRows));
    printResult(context, { ...view, tenants: tenants.map((tenant) => ({ ...tenant, members })) }, [
      tables.join("\n").trimEnd(),
    ]);
    warnAboutServers(view, terminal, "Its clients are not counted.");
    return view.problems.length === 0 ? ExitCode.ok : ExitCode.unexpected;
  };
}

function rowOf({ name, path, isRemoved, limits, znodes, bytes, sessions, perSecond }: TenantView) {
  const ofLimit = (used: number, limit: number | undefined, format: (value: number) => string = String) =>
    limit === undefined ? format(used) : `${format(used)} of ${format(limit)}`;
  return [
    isRemoved ? `${name} (removed)` : name,
    path,
    ofLimit(znodes, limits.znodes),
    ofLimit(bytes, limits.bytes, bytesText),
    sessions,
    perSecond?.requests ?? null,
    ofLimit(perSecond?.busiestServer ?? 0, limits.rate),
    perSecond?.throttled ?? null,
  ];
}
