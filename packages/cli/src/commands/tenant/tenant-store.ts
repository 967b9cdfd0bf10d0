/** Reads and writes the stored definitions of tenants for the subcommands of `vivarium tenant`. */

import { BadArgumentsError, BadVersionError, NoNodeError, RequestError, type ZooKeeper } from "@vivarium/client";
import type { TenantsView } from "@vivarium/client/internal";
import { ExpectedError } from "@vivarium/core/base";
import {
  checkTenantName,
  formatTenant,
  parseTenant,
  TENANTS_PATH,
  type Tenant,
  TenantError,
} from "@vivarium/core/protocol";
import type { CommandLine } from "../../command-line.ts";
import type { ExitCode } from "../../exit-code.ts";
import type { Terminal } from "../../terminal.ts";

export interface TenantContext {
  readonly zk: ZooKeeper;
  /** The value of `--server`. */
  readonly hosts: string;
  readonly usesTls: boolean;
  readonly timeoutMs: number;
  readonly asJson: boolean;
  readonly terminal: Terminal;
  /** Queries all servers. @throws NoAuthError unless the operator is the superuser */
  view(sampleMs?: number): Promise<TenantsView>;
}

export type TenantAction = (context: TenantContext) => Promise<ExitCode>;

/** A failure whose message tells the operator what to do. */
export class TenantRefusedError extends ExpectedError {
  override readonly name = "TenantRefusedError";
}

export interface StoredTenant {
  readonly tenant: Tenant;
  /** The version of the node that holds the definition. */
  readonly version: number;
}

/** Returns the subcommand's argument. @throws TenantError if it cannot be a tenant's name */
export function readName({ operands: [name = ""] }: CommandLine): string {
  checkTenantName(name);
  return name;
}

export const definitionPath = (name: string): string => `${TENANTS_PATH}/${name}`;

/** Returns the text to store. @throws TenantError if the servers would refuse it */
export function definitionText(tenant: Tenant): string {
  const text = formatTenant(tenant);
  parseTenant(tenant.name, text);
  return text;
}

/** @throws TenantRefusedError if the stored definition is invalid */
export async function readTenant(zk: ZooKeeper, name: string): Promise<StoredTenant | undefined> {
  const path = definitionPath(name);
  try {
    const { data, stat } = await zk.getData(path);
    return { tenant: parseTenant(name, String(data)), version: stat.version };
  } catch (error) {
    if (error instanceof NoNodeError) return undefined;
    if (!(error instanceof TenantError)) throw error;
    throw new TenantRefusedError(`${path} is invalid: ${error.message}. Delete that node with vivarium shell.`);
  }
}

/** Like {@link readTenant}, but the tenant must exist. */
export async function requireTenant(zk: ZooKeeper, name: string): Promise<StoredTenant> {
  const stored = await readTenant(zk, name);
  if (stored !== undefined) return stored;
  throw new TenantRefusedError(`there is no tenant ${name}. Run vivarium tenant list to see the tenants.`);
}

/**
 * Waits for a write to a definition.
 * @returns false if no server could say whether the write was applied
 * @throws TenantRefusedError or RequestError if it was not
 */
export async function confirm(write: Promise<unknown>): Promise<boolean> {
  try {
    await write;
    return true;
  } catch (error) {
    if (error instanceof RequestError && error.mayHaveHappened) return false;
    if (error instanceof BadVersionError)
      throw new TenantRefusedError("another command changed the tenant meanwhile. Nothing was changed; try again.");
    if (!(error instanceof BadArgumentsError)) throw error;
    throw new TenantRefusedError(
      "the leader refused the definition, and its log gives the reason. Nothing was changed. Check that each member is a valid identity of an authentication scheme that the servers have enabled.",
    );
  }
}

/** Prints a result as JSON or as lines of text. */
export function printResult({ asJson, terminal }: TenantContext, json: object, lines: readonly string[]): void {
  terminal.print(`${asJson ? JSON.stringify(json, null, 2) : lines.join("\n")}\n`);
}

/** Names the servers that did not report. They do not stop a change, because revoking a credential cannot wait for them. */
export function warnAboutServers(
  { servers, tenants }: TenantsView,
  terminal: Terminal,
  consequence = "It gets the change when it syncs with the leader.",
): void {
  const exposure = tenants.length === 0 ? "" : " Only ACLs protect the tenants' data there.";
  for (const { state, problem } of servers) {
    if (state === "unsupported") terminal.printError(`${problem}${exposure} Upgrade it.\n`);
    if (state === "no answer") terminal.printError(`${problem} ${consequence}\n`);
  }
}
