/** TLS and SASL for commands that speak with servers: the options of `vivarium shell`, under the same names. */
import type { ClientOptions } from "@vivarium/client";
import type { CommandLine, OptionSpec } from "../command-line.ts";
import { clientIdentity, flagName, type IdentityOptions, identityFlags } from "../shell/index.ts";

const flags = Object.entries(identityFlags);

export const identityOptions: readonly OptionSpec[] = flags.map(([name, { kind, doc }]) => ({
  name: flagName(name),
  ...(kind === undefined ? {} : { value: kind.label.toUpperCase() }),
  doc,
}));

/** Words mean themselves: no option of these is a node's path. */
const place = { resolve: (word: string): string => word };

/** @throws UsageError of the room `shell` */
export function readIdentity(line: CommandLine): Promise<ClientOptions> {
  const values = flags.map(([name, { kind }]) => {
    const word = line.value(flagName(name));
    return [name, kind === undefined ? line.has(flagName(name)) : word && kind.read(word, place)];
  });
  return clientIdentity(Object.fromEntries(values) as IdentityOptions);
}
