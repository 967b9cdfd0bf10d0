import { type ACL, acl, digestAcl } from "@vivarium/client";
import { UsageError } from "../language/usage-error.ts";

/** Resolves relative node paths while arguments are parsed. */
export interface Place {
  /** Returns the absolute path for an argument. */
  resolve(word: string): string;
}

/** Parses one argument into a value of type `T`. */
export interface Kind<T> {
  /** The placeholder shown in the help. */
  readonly label: string;
  /** The source of Tab completions: nodes, commands, files, or a fixed list. */
  readonly completes?: "node" | "command" | "file" | readonly string[];
  /** Whether an optional argument of this type should consume the token. If not, the next argument receives it. */
  readonly fits?: (word: string) => boolean;
  /**
   * Parses the token.
   *
   * @throws UsageError if it is invalid
   */
  readonly read: (word: string, place: Place) => T;
}

export type Count = "one" | "optional" | "any" | "some" | "verbatim";

/** A positional argument, which may consume several tokens. */
export interface Argument<Value = unknown> {
  readonly kind: Kind<unknown>;
  readonly count: Count;
  /** Carries the value type for type inference. Never set at run time. */
  readonly value?: Value;
}

/** An option that starts with a dash. */
export interface Flag<Value = unknown> {
  readonly short: string;
  readonly doc: string;
  /** The type of the flag's value, or undefined for a boolean flag. */
  readonly kind?: Kind<unknown>;
  /** Carries the value type for type inference. Never set at run time. */
  readonly value?: Value;
}

export const one = <T>(kind: Kind<T>): Argument<T> => ({ kind, count: "one" });
export const optional = <T>(kind: Kind<T>): Argument<T | undefined> => ({ kind, count: "optional" });
/** Zero or more values. */
export const any = <T>(kind: Kind<T>): Argument<T[]> => ({ kind, count: "any" });
/** One or more values. */
export const some = <T>(kind: Kind<T>): Argument<T[]> => ({ kind, count: "some" });
/** All remaining tokens, including flags. Used for a nested command. */
export const verbatim = (completes: "command" | "file"): Argument<string[]> => ({
  kind: { ...text, label: "command", completes },
  count: "verbatim",
});

/** A boolean flag. `short` is its letter, or "" if it has only a long name. */
export const on = (short: string, doc: string): Flag<boolean> => ({ short, doc });
export const taking = <T>(short: string, kind: Kind<T>, doc: string): Flag<T | undefined> => ({ short, kind, doc });

export const path: Kind<string> = { label: "path", completes: "node", read: (word, place) => place.resolve(word) };
export const text: Kind<string> = { label: "text", read: (word) => word };
export const file: Kind<string> = { label: "file", completes: "file", read: (word) => word };

export const oneOf = <T extends string>(words: readonly T[]): Kind<T> => ({
  label: words.join("|"),
  completes: words,
  read: (word) => {
    const found = words.find((each) => each.toLowerCase() === word.toLowerCase());
    if (found === undefined) throw new UsageError(`Invalid value "${word}": expected one of ${words.join(", ")}.`);
    return found;
  },
});

export const integer = (
  label: string,
  from = Number.MIN_SAFE_INTEGER,
  to = Number.POSITIVE_INFINITY,
): Kind<number> => ({
  label,
  fits: (word) => /^-?\d+$/.test(word),
  read: (word) => {
    const value = /^[-+]?\d+$/.test(word) ? Number(word) : Number.NaN;
    if (value > to) throw new UsageError(`${label}: ${word} exceeds the maximum of ${to}.`);
    if (Number.isSafeInteger(value) && value >= from) return value;
    throw new UsageError(
      `${label}: "${word}" is not an integer${from === Number.MIN_SAFE_INTEGER ? "" : ` of at least ${from}`}.`,
    );
  },
});

export const seconds: Kind<number> = {
  label: "seconds",
  read: (word) => {
    const value = Number(word);
    if (word.trim() !== "" && value >= 0 && value <= 2_000_000) return value;
    throw new UsageError(`Invalid duration "${word}": expected a number of seconds from 0 to 2000000.`);
  },
};

/** A positional boolean in zk-shell's syntax, such as "true" or "ephemeral=false". */
const SWITCH = /^(?:\w+=)?(?:(true|yes|y|on|1|watch)|false|no|n|off|0)$/i;

export const truth: Kind<boolean> = {
  label: "true|false",
  fits: (word) => SWITCH.test(word),
  read: (word) => {
    const match = SWITCH.exec(word);
    if (match === null) throw new UsageError(`Invalid value "${word}": expected true or false.`);
    return match[1] !== undefined;
  },
};

/** Optional text that does not consume a named switch such as "first=true". */
export const unlabelled: Kind<string> = { ...text, fits: (word) => !(word.includes("=") && SWITCH.test(word)) };

/** A zk-shell switch that is accepted but has no effect. */
export const idle: Flag<boolean> = on("", "Ignored; accepted for compatibility with zk-shell");

/**
 * An ACL in the form "scheme:id:perms,…". As in zk-shell, spaces can also separate entries. An id may contain colons.
 */
export const accessList: Kind<ACL[]> = {
  label: "acl",
  fits: (word) => !SWITCH.test(word),
  read: (word) => word.split(/(?<=:[cdrwa]*)(?:,|\s+(?=\w+:))|,(?=\w+:)/).map(readEntry),
};

function readEntry(entry: string): ACL {
  const match = /^([^:]*):(.*):([cdrwa]*)$/s.exec(entry);
  if (match === null) {
    throw new UsageError(
      `"${entry}" is not an ACL entry. Expected scheme:id:permissions, with permissions from cdrwa, such as world:anyone:r`,
    );
  }
  const [, scheme = "", id = "", perms = ""] = match;
  if (scheme !== "username_password") return acl(scheme, id, perms);
  const [user = "", ...password] = id.split(":");
  return digestAcl(user, password.join(":"), perms);
}
