// Renders the settings table as docs/reference/configuration.md, for scripts/docs/configuration-page.ts and its test.

import { isOwn, type Setting } from "../setting.ts";
import { allSettings, ignoredSettings, settingPatterns, settingsByArea } from "../settings.ts";
import { byFeature, description } from "../settings-help.ts";

/** The settings that most deployments need, each with a summary for the top of the page. */
export const mostUsefulSettings: readonly (readonly [name: string, purpose: string])[] = [
  ["dataDir", "Where snapshots are stored, and by default the transaction log."],
  ["dataLogDir", "A dedicated disk for the transaction log, for faster writes."],
  ["clientPort", "The port for clients."],
  ["server.N", "The members of an ensemble."],
  ["tickTime", "The time unit of session timeouts and of the next two settings, in milliseconds."],
  ["initLimit", "How many ticks a member may take to connect to the leader. Required in an ensemble."],
  ["syncLimit", "How many ticks a member may be unresponsive. Required in an ensemble."],
  ["joinExistingCluster", "Keeps members without data from starting a new, empty cluster."],
  ["reconfigEnabled", "Allows adding and removing members without a restart."],
  ["autopurge.purgeInterval", "Deletes old snapshots and logs, which otherwise fill the disk."],
  ["archive.folder", "Continuous backup to a directory or to S3."],
  ["memoryLimit", "The memory that the server may use. The limits on buffers follow from it."],
  ["maxClientCnxns", "The number of connections that one client address may have."],
  ["maxSessionTimeout", "The longest session timeout that a client can get."],
  ["jute.maxbuffer", "The maximum size of a request, and therefore of a znode."],
  ["admin.enableServer", "Health checks, Prometheus metrics and admin commands over HTTP."],
  ["4lw.commands.whitelist", "The four-letter words, such as mntr, that monitoring tools may use."],
  ["gateway.port", "The REST API and the web console."],
  ["secureClientPort", "TLS for clients."],
  ["sslQuorum", "TLS between servers."],
];

/** Returns the contents of docs/reference/configuration.md. */
export function configurationPage(): string {
  return `${[
    introduction,
    mostUsefulSection(),
    conventions,
    ...Object.entries(settingsByArea).map(([area, group]) => section(`## ${area}`, Object.values<Setting>(group))),
    patternSection(),
    "## Not implemented\n\nThese settings are validated but have no effect. A value that requests one of these features causes a warning at startup.",
    ...byFeature().map(([feature, settings]) => ineffectiveSection(`### ${capitalize(feature)}`, settings)),
    ineffectiveSection(
      "## Accepted without effect\n\nThese settings do not apply to Vivarium. They are accepted so that existing files keep working.",
      ignoredSettings.filter(({ form }) => form !== "environment"),
    ),
    ineffectiveSection(
      "## Environment variables of Apache's scripts\n\nApache's `zkServer.sh` reads these variables.",
      ignoredSettings.filter(({ form }) => form === "environment"),
    ),
  ].join("\n\n")}\n`;
}

const introduction = `<!-- Generated from packages/server/src/config by \`node scripts/docs/configuration-page.ts\`. Edit the tables there. -->

# Configuration reference (zoo.cfg)

\`vivarium server zoo.cfg\` reads an Apache ZooKeeper configuration file unchanged.
Command-line options (\`--set name=value\`, \`--port\`, \`--host\`, \`--data-dir\`) override the file, and the file overrides the defaults.`;

const conventions = `## Syntax and errors

The file uses the Java Properties syntax: one \`name=value\` per line, \`#\` and \`!\` start a comment, a trailing backslash
continues a line, and \`\\uXXXX\` is a Unicode escape. If a name occurs twice, the last value is used and the server logs a warning.

An invalid value stops the server with exit code 2. An invalid value of one of Apache's properties only causes a warning, and the default applies, unless the
property concerns security or unused containers, or is given with \`--set\`. An unknown name causes a warning.

A mistyped protection is an error if the server would be less strict than the line asks. Examples are \`sessionRequireClientSASLAuth="true"\`,
\`audit.enable=true # required\`, \`maxCnxns=1k\` and \`SSLQuorum=true\`. \`skipACL=true\` only causes a warning, because ACLs are then checked.

## Differences from Apache ZooKeeper

These concern how the file is read. See also the [defaults that differ](compatibility.md#defaults-that-differ).

- Apache silently turns an unknown name into the property \`zookeeper.<name>\`, so a misspelled name goes unnoticed.
- Apache ignores *unprefixed* settings such as \`jute.maxbuffer\` in the file, but Vivarium applies them. Check your file for them before you migrate.
- \`zookeeper.<name>\` in the file means \`<name>\`, and causes a warning, because Apache ignores such a line. Vivarium ignores it too
  if it would turn off a protection, as \`zookeeper.skipACL=yes\` and \`zookeeper.forceSync=no\` would.
- In Apache, the file overrides a Java property on the command line. In Vivarium, \`--set\` overrides the file.
- Hexadecimal (\`0xfffff\`) is always accepted. \`010\` is 10 and causes a warning, because Apache reads it as 8 for some settings.
- Apache reads the file as Latin-1. Vivarium reads it as UTF-8, with or without a byte-order mark, and falls back to Latin-1. It refuses UTF-16.
- A standalone server needs a client port. Apache starts one that no client can reach.

## How to read the tables

Vivarium accepts every setting both in the file and with \`--set\`. The column *Where* says where Apache ZooKeeper reads it:

- **file:** zoo.cfg only.
- **property:** the Java property \`zookeeper.<name>\`, or \`<name>\` in zoo.cfg.
- **both:** a zoo.cfg key that is also a Java property.
- **unprefixed:** a Java property without the \`zookeeper.\` prefix.
- **Vivarium:** Apache lacks the setting. Keep its default, except in the situation with which its description ends.

Commas separate settings that share a description. Names joined by "or" mean the same setting. A number is an integer unless its type says otherwise.
A setting that is marked *experimental* can change or be removed in a minor release. All others are [stable](versioning.md).`;

const formLabels = {
  "zoo.cfg": "file",
  both: "both",
  property: "property",
  unprefixed: "unprefixed",
  environment: "environment",
} as const;

const namesOf = ({ name, aliases = [] }: Setting): string =>
  [name, ...aliases].map((alias) => `\`${alias}\``).join(" or ");

/** A setting's default, followed by its type or unit unless the default shows it. */
function defaultOf({ default: value, kind: { label } }: Setting): string {
  const type = label.replace(/^integer, /, "");
  if (value === undefined) return `(${type})`;
  if (value === "") return `empty (${type})`;
  return label === "true or false" || label === "integer" ? `\`${value}\`` : `\`${value}\` (${type})`;
}

/** The cells that follow a setting's name. */
function cellsOf(setting: Setting): string {
  const where = isOwn(setting) ? "Vivarium" : formLabels[setting.form];
  return `${cell(defaultOf(setting))} | ${where} | ${cell(description(setting))}`;
}

const labelOf = (setting: Setting): string => `${namesOf(setting)}${setting.isExperimental ? " *(experimental)*" : ""}`;

/** Whether the row of an `ssl.quorum.` setting would only repeat that of the `ssl.` setting. */
function repeatsClientSetting(setting: Setting): boolean {
  if (!setting.name.startsWith("ssl.quorum.")) return false;
  const rowOf = (each: Setting): string => `${labelOf(each)} ${cellsOf(each)}`;
  const clientRow = rowOf(setting).replaceAll("ssl.quorum.", "ssl.");
  return allSettings.some((other) => rowOf(other) === clientRow);
}

/** Lists the settings of an area. Those that differ only in their names share a row. */
function section(heading: string, settings: readonly Setting[]): string {
  const repeated = settings.filter(repeatsClientSetting);
  const listed = settings.filter((setting) => !repeated.includes(setting));
  const rows = [...Map.groupBy(listed, cellsOf)].map(
    ([cells, alike]) => `| ${alike.map(labelOf).join(", ")} | ${cells} |`,
  );
  const table = `${heading}\n\n| Name | Default (type) | Where | Meaning |\n|--|--|--|--|\n${rows.join("\n")}`;
  if (repeated.length === 0) return table;
  const lead = "These settings have the same values, defaults and meanings as [those for clients](#tls-for-clients):";
  return `${table}\n\n${lead}\n${repeated.map(namesOf).join(", ")}.`;
}

/** Lists settings whose values have no effect. Those with the same explanation share a line. */
function ineffectiveSection(heading: string, settings: readonly Setting[]): string {
  const rows = [...new Set(settings.map(description))].map((text) => {
    const names = settings.filter((setting) => description(setting) === text).map(namesOf);
    return `- ${names.join(", ")}: ${text}`;
  });
  return `${heading}\n\n${rows.join("\n")}`;
}

function mostUsefulSection(): string {
  const rows = mostUsefulSettings.map(([name, purpose]) => `- [\`${name}\`](#${anchorOf(name)}): ${purpose}`);
  return `## The most useful settings\n\n${rows.join("\n")}`;
}

/** The anchor of the section that describes a setting or a key pattern. */
function anchorOf(name: string): string {
  const [heading = "Key patterns"] =
    Object.entries(settingsByArea).find(([, group]) =>
      Object.values<Setting>(group).some((setting) => setting.name === name),
    ) ?? [];
  return heading
    .toLowerCase()
    .replaceAll(/[^a-z ]/g, "")
    .replaceAll(" ", "-");
}

function patternSection(): string {
  const rows = settingPatterns.map(({ name, doc }) => `| \`${name}\` | ${cell(doc)} |`);
  return `## Key patterns\n\n| Name | Meaning |\n|--|--|\n${rows.join("\n")}`;
}

function cell(text: string): string {
  return text.replaceAll("|", "\\|");
}

function capitalize(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
