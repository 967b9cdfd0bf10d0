import { type ACL, acl, digestACL } from "@vivarium/client";
import { resolvePath } from "../language/resolve-path.ts";
import { ShellUsageError } from "../language/shell-usage-error.ts";

/** Resolves relative node paths while arguments are parsed. */
export interface PathResolver {
  /** Returns the absolute path for an argument. */
  resolve(token: string): string;
}

/** Parses one argument into a value of type `T`. */
export interface ArgumentType<T> {
  /** The placeholder shown in the help. */
  readonly label: string;
  /** The source of Tab completions: nodes, commands, files, or a fixed list. */
  readonly completes?: "node" | "command" | "file" | readonly string[];
  /** Whether an optional argument of this type should consume the token. If not, the next argument receives it. */
  readonly accepts?: (token: string) => boolean;
  /**
   * Parses the token.
   *
   * @throws ShellUsageError if it is invalid
   */
  readonly read: (token: string, resolver: PathResolver) => T;
}

export type Arity = "one" | "optional" | "some" | "verbatim";

/** A positional argument, which may consume several tokens. */
export interface Argument<Value = unknown> {
  readonly kind: ArgumentType<unknown>;
  readonly count: Arity;
  /** Carries the value type for type inference. Never set at run time. */
  readonly value?: Value;
}

/** An option that starts with a dash. */
export interface Flag<Value = unknown> {
  readonly short: string;
  readonly doc: string;
  /** The type of the flag's value, or undefined for a boolean flag. */
  readonly kind?: ArgumentType<unknown>;
  /** Whether the flag can be repeated, with the last value taking effect. */
  readonly isRepeatable?: boolean;
  /** Carries the value type for type inference. Never set at run time. */
  readonly value?: Value;
}

export const required = <T>(kind: ArgumentType<T>): Argument<T> => ({ kind, count: "one" });
export const optional = <T>(kind: ArgumentType<T>): Argument<T | undefined> => ({ kind, count: "optional" });
/** One or more values. */
export const oneOrMore = <T>(kind: ArgumentType<T>): Argument<T[]> => ({ kind, count: "some" });
/** All remaining tokens, including flags. Used for a nested command. */
export const verbatim: Argument<string[]> = {
  kind: { label: "command", completes: "file", read: (token) => token },
  count: "verbatim",
};

/** A boolean flag. `short` is its letter, or "" if it has only a long name. */
export const booleanFlag = (short: string, doc: string): Flag<boolean> => ({ short, doc });
export const valueFlag = <T>(short: string, kind: ArgumentType<T>, doc: string): Flag<T | undefined> => ({
  short,
  kind,
  doc,
});

export const path: ArgumentType<string> = {
  label: "path",
  completes: "node",
  read: (token, resolver) => resolver.resolve(token),
};
/** A path that the command resolves itself, because it accepts more than `path` does. */
export const unresolvedPath: ArgumentType<string> = { ...path, read: (token) => token };
/** A path that is unrelated to the current node, such as one in a data file. */
export const absolutePath: ArgumentType<string> = { label: "path", read: (token) => resolvePath(token) };
export const text: ArgumentType<string> = { label: "text", read: (token) => token };
export const file: ArgumentType<string> = {
  label: "file",
  completes: "file",
  read: (token) => {
    if (token === "") throw new ShellUsageError("A file name must not be empty.");
    return token;
  },
};

export const oneOf = <T extends string>(choices: readonly T[]): ArgumentType<T> => ({
  label: choices.join("|"),
  completes: choices,
  read: (token) => {
    const choice = choices.find((candidate) => candidate.toLowerCase() === token.toLowerCase());
    if (choice === undefined)
      throw new ShellUsageError(`Invalid value "${token}": expected one of ${choices.join(", ")}.`);
    return choice;
  },
});

export const integer = (
  label: string,
  from = Number.MIN_SAFE_INTEGER,
  to = Number.POSITIVE_INFINITY,
): ArgumentType<number> => ({
  label,
  accepts: (token) => /^[-+]?\d+$/.test(token),
  read: (token) => {
    const value = /^[-+]?\d+$/.test(token) ? Number(token) : Number.NaN;
    if (value > to) throw new ShellUsageError(`${label}: ${token} exceeds the maximum of ${to}.`);
    if (Number.isSafeInteger(value) && value >= from) return value;
    throw new ShellUsageError(
      `${label}: "${token}" is not an integer${from === Number.MIN_SAFE_INTEGER ? "" : ` of at least ${from}`}.`,
    );
  },
});

/** The version of a node or of its ACL, which is a 32-bit integer. */
export const nodeVersion = integer("version", -(2 ** 31), 2 ** 31 - 1);

export const seconds: ArgumentType<number> = {
  label: "seconds",
  read: (token) => {
    const value = Number(token);
    if (token.trim() !== "" && value >= 0 && value <= 2_000_000) return value;
    throw new ShellUsageError(`Invalid duration "${token}": expected a number of seconds from 0 to 2000000.`);
  },
};

/** A positional boolean in zk-shell's syntax, such as "true" or "ephemeral=false". */
const SWITCH = /^(?:\w+=)?(?:(true|yes|y|on|1|watch)|false|no|n|off|0)$/i;

export const booleanValue: ArgumentType<boolean> = {
  label: "true|false",
  accepts: (token) => SWITCH.test(token),
  read: (token) => {
    const match = SWITCH.exec(token);
    if (match === null) throw new ShellUsageError(`Invalid value "${token}": expected true or false.`);
    return match[1] !== undefined;
  },
};

/** Optional text that does not consume a named switch such as "first=true". */
export const textUnlessSwitch: ArgumentType<string> = {
  ...text,
  accepts: (token) => !(token.includes("=") && SWITCH.test(token)),
};

/** The flag of every command that deletes recursively or prunes. */
export const noPreserveRoot = booleanFlag("", "Allow deleting nodes if the target is /");

/** A zk-shell switch that is accepted but has no effect. */
export const ignoredFlag: Flag<boolean> = booleanFlag("", "Ignored; accepted for compatibility with zk-shell");

/**
 * An ACL in the form "scheme:id:perms,…". As in zk-shell, spaces can also separate entries. An id may contain colons.
 */
export const accessList: ArgumentType<ACL[]> = {
  label: "acl",
  // A switch without a name could be unquoted data, as in `create /light turned on`, which zkCli rejects.
  accepts: (token) => !/^(ephemeral|sequence|recursive|async)=(true|false)$/i.test(token),
  // regex-exception: the operator types the ACL.
  read: (token) => token.split(/(?<=:[cdrwa]*)(?:,|\s+(?=\w+:))|,(?=\w+:)/).map(readEntry),
};

function readEntry(entry: string): ACL {
  const match = /^([^:]*):(.*):([cdrwa]*)$/s.exec(entry);
  if (match === null) {
    throw new ShellUsageError(
      `"${entry}" is not an ACL entry. Expected scheme:id:permissions, with permissions from cdrwa, such as world:anyone:r`,
    );
  }
  const [, scheme = "", id = "", perms = ""] = match;
  if (scheme !== "username_password") return acl(scheme, id, perms);
  const [user = "", ...password] = id.split(":");
  return digestACL(user, password.join(":"), perms);
}
