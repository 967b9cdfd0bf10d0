import type { TenantMember } from "@vivarium/core/protocol";
import { type CommandLine, UsageError } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import { exceededLimits, readLimits } from "./tenant-limits.ts";
import { checkDigestMembers, describeMember, generateLogin, isNamedBy, readMembers } from "./tenant-members.ts";
import {
  confirm,
  definitionPath,
  definitionText,
  printResult,
  readName,
  requireTenant,
  type TenantAction,
  TenantRefusedError,
  warnAboutServers,
} from "./tenant-store.ts";

const CHANGES = ["znodes", "bytes", "rate", "add-member", "remove-member", "rotate"];
const UNITS_MS = { s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };
const ROTATION_GRACE_MS = UNITS_MS.h;

/** `vivarium tenant set` */
export function planSet(line: CommandLine): TenantAction {
  const name = readName(line);
  if (!CHANGES.some((option) => line.has(option)))
    throw new UsageError(`nothing to change. Pass one of ${CHANGES.map((option) => `--${option}`).join(", ")}.`);
  const changeLimits = readLimits(line);
  const [added, removed] = [readMembers(line, "add-member"), readMembers(line, "remove-member")];
  const graceMs = readGraceMs(line);

  return async (context) => {
    const { zk, terminal } = context;
    const view = await context.view();
    checkDigestMembers(added, view);
    const { tenant, version } = await requireTenant(zk, name);
    if (tenant.isRemoved)
      throw new TenantRefusedError(`the tenant ${name} was removed. Take it back with vivarium tenant add.`);
    if (!removed.every((pattern) => tenant.members.some((member) => isNamedBy(member, pattern)))) {
      const current = new Set(tenant.members.map((member) => describeMember(member).id));
      throw new TenantRefusedError(`--remove-member names no member of ${name}. It has ${[...current].join(", ")}.`);
    }
    const generated = line.has("rotate") ? generateLogin(name, view) : undefined;
    const nowMs = Date.now();
    let members = endMembers(tenant.members, removed, { nowMs, graceMs: graceMs ?? 0 });
    if (generated !== undefined) {
      const old = { scheme: "digest", id: name };
      checkRotation(members, old);
      // Clients may rely on the grace period of an earlier rotation, so the default must not shorten it.
      const ending = members.filter((it) => isNamedBy(it, old) && (graceMs !== undefined || it.untilMs === undefined));
      members = [...endMembers(members, ending, { nowMs, graceMs: graceMs ?? ROTATION_GRACE_MS }), generated.member];
    }
    members = [...members.filter((member) => !added.some((other) => isNamedBy(member, other))), ...added];
    if (removed.length > 0 && members.every(({ untilMs }) => untilMs !== undefined)) {
      throw new TenantRefusedError(
        `that would leave ${name} without a member. Nothing was changed; add one in the same command, or run vivarium tenant remove.`,
      );
    }
    const limits = changeLimits(tenant.limits);
    const text = definitionText({ ...tenant, members, limits });
    const isConfirmed = await confirm(zk.setData(definitionPath(name), text, { version }));

    const login = generated?.login ?? null;
    const described = members.map(describeMember);
    printResult(context, { name, limits, members: described, login, isConfirmed }, [
      isConfirmed ? `Changed the tenant ${name}.` : `The tenant ${name} may have been changed.`,
      ...(login === null ? [] : [`Digest login:    ${login}`]),
      ...described.flatMap(({ id, until }) => (until === null ? [] : [`Old credential:  ${id}, valid until ${until}`])),
    ]);
    warnAboutServers(view, terminal);
    const usage = view.tenants.find((candidate) => candidate.name === name);
    for (const warning of usage === undefined ? [] : exceededLimits(usage, limits)) terminal.printError(`${warning}\n`);
    if (isConfirmed) return ExitCode.ok;
    terminal.printError(
      `No server confirmed the change. Keep this output, and check with vivarium tenant list ${name}, or run the command again.\n`,
    );
    return ExitCode.couldNotCheck;
  };
}

/** Refuses a rotation that would replace no password, although the tenant has one under another user name. */
function checkRotation(members: readonly TenantMember[], old: TenantMember): void {
  const passwords = members.filter(({ scheme, untilMs }) => scheme === "digest" && untilMs === undefined);
  const [first] = passwords;
  if (first === undefined || passwords.some((member) => isNamedBy(member, old))) return;
  const { id } = describeMember(first);
  throw new TenantRefusedError(
    `--rotate replaces only the password of digest:${old.id}, so ${id} would stay valid. Nothing was changed; to replace it, add --remove-member ${id} and a --grace period.`,
  );
}

/** Ends the memberships that `patterns` name after the grace period, unless they end earlier. Drops those that have ended. */
function endMembers(
  members: readonly TenantMember[],
  patterns: readonly TenantMember[],
  { nowMs, graceMs }: { readonly nowMs: number; readonly graceMs: number },
): TenantMember[] {
  const endMs = graceMs === 0 ? nowMs : Math.ceil((nowMs + graceMs) / 1000) * 1000;
  return members
    .map((member) =>
      patterns.some((pattern) => isNamedBy(member, pattern))
        ? { ...member, untilMs: Math.min(member.untilMs ?? endMs, endMs) }
        : member,
    )
    .filter(({ untilMs }) => untilMs === undefined || untilMs > nowMs);
}

function readGraceMs(line: CommandLine): number | undefined {
  const text = line.value("grace");
  if (text === undefined) return undefined;
  if (!line.has("rotate") && !line.has("remove-member"))
    throw new UsageError("--grace applies only to --rotate and --remove-member.");
  if (text === "0") return 0;
  const [, digits, unit] = /^(\d{1,6})(s|m|h|d)$/.exec(text) ?? [];
  if (unit !== undefined) return Number(digits) * UNITS_MS[unit as keyof typeof UNITS_MS];
  throw new UsageError(`--grace takes 0 or a duration such as 90s, 30m, 2h or 7d, but got "${text}".`);
}
