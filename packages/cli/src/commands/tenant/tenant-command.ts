import { NoAuthError, RequestError, ZooKeeper } from "@vivarium/client";
import { parseConnectString, viewTenants } from "@vivarium/client/internal";
import { adviceFor } from "@vivarium/core/base";
import { TenantError } from "@vivarium/core/protocol";
import { COMMAND_CLIENT_OPTIONS } from "../../command-client.ts";
import { type CommandLine, type Invocation, UsageError } from "../../command-line.ts";
import type { ExitCode } from "../../exit-code.ts";
import { readIdentityWithDigest } from "../client-options.ts";
import { planAdd } from "./add-tenant.ts";
import { planList } from "./list-tenants.ts";
import { planRemove } from "./remove-tenant.ts";
import { planSet } from "./set-tenant.ts";
import { type TenantAction, TenantRefusedError } from "./tenant-store.ts";

/** Each function validates a subcommand's arguments before any server is contacted. */
const PLANS = { add: planAdd, list: planList, set: planSet, remove: planRemove };

/** `vivarium tenant`: adds, lists, changes or removes tenants. */
export async function tenantCommand({ line, terminal }: Invocation): Promise<ExitCode> {
  try {
    const action: TenantAction = PLANS[line.command[1] as keyof typeof PLANS](line);
    const [hosts, timeoutMs] = [readHosts(line), line.number("timeout")];
    const client = {
      ...COMMAND_CLIENT_OPTIONS,
      ...(await readIdentityWithDigest(line)),
      requestTimeoutMs: timeoutMs,
      connectTimeoutMs: timeoutMs,
    };
    await using zk = new ZooKeeper(hosts, client);
    await zk.connected();
    return await action({
      zk,
      hosts,
      timeoutMs,
      terminal,
      usesTls: client.tls !== undefined,
      asJson: line.has("json"),
      view: (sampleMs) => viewTenants(zk, { hosts, client, timeoutMs, sampleMs }),
    });
  } catch (error) {
    if (error instanceof TenantError) throw new UsageError(`${error.message}.`);
    if (error instanceof NoAuthError) {
      throw new TenantRefusedError(
        "only the superuser can manage tenants. Pass its login with --auth-file or --user, or its certificate with --cert and --key. See docs/operations/authentication.md#superuser.",
      );
    }
    throw error instanceof RequestError ? new TenantRefusedError(adviceFor("cli", error.message)) : error;
  }
}

function readHosts(line: CommandLine): string {
  const hosts = line.value("server") ?? "";
  const { chroot } = parseConnectString(hosts);
  if (chroot === "") return hosts;
  throw new UsageError(`--server cannot have a chroot, because tenants have full paths. Remove ${chroot} from it.`);
}
