import { Option } from "commander";
import { type LazyCommand, repeatableOption } from "../command-line.ts";
import {
  authFileOption,
  identityOptions,
  ignoreOption,
  jsonOption,
  serverOption,
  timeoutOption,
} from "./shared-options.ts";

const PAGE = "operations/tenants";
const CHANGE_CODES = "0 success, 1 refused or failed, 2 invalid arguments, 5 the outcome is unknown";

const limitOptions = (suffix = "") => [
  new Option("--znodes <n>", `Most znodes in the subtree, including its root${suffix}`),
  new Option("--bytes <size>", `Most data in the subtree, such as 500KB or 50MiB${suffix}`),
  new Option("--rate <n>", `Most requests per second on each server${suffix}`),
];

/** Declares `vivarium tenant` and its subcommands. */
export function defineTenantCommands(root: LazyCommand): void {
  const tenant = root
    .command("tenant")
    .summary("Give teams their own subtree, credentials and limits")
    .description(
      "Add, list, change and remove tenants. A tenant is a subtree that only its members and the superuser can use, with limits on its size and request rate. Changes need no restart.",
    )
    .configureHelp({ showGlobalOptions: true })
    .addOptions(
      serverOption(),
      authFileOption("the superuser"),
      timeoutOption(10_000),
      jsonOption(),
      ...identityOptions(),
    )
    .epilog({
      examples: ["vivarium tenant add web --znodes 10000 --auth-file super.txt"],
      exitCodes: CHANGE_CODES,
      page: PAGE,
    });
  const define = (name: string, description: string, examples: readonly string[], exitCodes = CHANGE_CODES) =>
    tenant
      .command(name)
      .description(description)
      .epilog({ examples: examples.map((example) => `vivarium tenant ${name} ${example}`), exitCodes, page: PAGE })
      .handler(async () => (await import("../commands/tenant/tenant-command.ts")).tenantCommand);

  define("add", "Create a tenant and its subtree, and print its connect string", [
    "web --znodes 10000 --bytes 50MiB --rate 2000",
    "search --path /teams/search --member x509:CN=search",
  ])
    .argument("<name>", "Tenant name: letters, digits, - and _")
    .option("--path <path>", "Root of the subtree (default: /NAME)")
    .addOptions(
      repeatableOption("--member <id>", "Identity such as sasl:web; without one, a digest password is generated"),
      ...limitOptions(),
      new Option("--existing", "Take over a subtree that exists, which locks out every client that is no member"),
      ignoreOption(["members"]),
    );
  define(
    "list",
    "Show each tenant's usage and limits over all servers, or one tenant with its members",
    ["--server zk1:2181", "web"],
    "0 success, 1 a server did not report or the request failed, 2 invalid arguments",
  ).argument("[name]", "Tenant name");
  define("set", "Change a tenant's limits or members, or rotate its password", [
    "web --rate 5000 --bytes none",
    "web --rotate --grace 1d",
    "search --add-member x509:CN=search2 --remove-member x509:CN=search --grace 2h",
  ])
    .argument("<name>", "Tenant name")
    .addOptions(
      ...limitOptions(", or none"),
      repeatableOption("--add-member <id>", "Identity to add"),
      repeatableOption("--remove-member <id>", "Identity to remove; digest:USER stands for all passwords of the user"),
      new Option("--rotate", "Generate a new digest password, which replaces the current one after --grace"),
      new Option(
        "--grace <duration>",
        "How long old credentials stay valid, such as 0, 30m or 7d (default: 1h for --rotate, 0 for --remove-member)",
      ),
    );
  define("remove", "Lock out a tenant's members and close their sessions; the data is kept for the superuser", [
    "web",
    "web --delete-data",
  ])
    .argument("<name>", "Tenant name")
    .addOptions(
      new Option("--delete-data", "Also delete the subtree").conflicts("releaseData"),
      new Option("--release-data", "Keep the subtree as ordinary znodes, which only their ACLs protect"),
    );
}
