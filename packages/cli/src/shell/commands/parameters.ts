/**
 * What a command's words and flags can be. Each kind reads one word; the type of what the command's function gets follows
 * from them.
 */
import { type ACL, acl, digestAcl } from "@vivarium/client";
import { UsageError } from "../language/usage-error.ts";

/** Where words are read: relative paths mean something only there. */
export interface Place {
  /** The path that a word means. */
  resolve(word: string): string;
}

export interface Kind<T> {
  /** What help texts call it. */
  readonly label: string;
  /** What Tab offers: nodes, commands, files, or these words. */
  readonly completes?: "node" | "command" | "file" | readonly string[];
  /** False: an optional word that is something else, and is left for what follows. */
  readonly fits?: (word: string) => boolean;
  /** @throws UsageError */
  readonly read: (word: string, place: Place) => T;
}

export type Count = "one" | "optional" | "any" | "some" | "verbatim";

/** A word after the command's name, or several. */
export interface Argument<Value = unknown> {
  readonly kind: Kind<unknown>;
  readonly count: Count;
  /** For the compiler only. */
  readonly value?: Value;
}

/** Something that begins with a dash. */
export interface Flag<Value = unknown> {
  readonly short: string;
  readonly doc: string;
  /** What its value is; undefined when it takes none. */
  readonly kind?: Kind<unknown>;
  /** For the compiler only. */
  readonly value?: Value;
}

export const one = <T>(kind: Kind<T>): Argument<T> => ({ kind, count: "one" });
export const optional = <T>(kind: Kind<T>): Argument<T | undefined> => ({ kind, count: "optional" });
/** None or more. */
export const any = <T>(kind: Kind<T>): Argument<T[]> => ({ kind, count: "any" });
/** One or more. */
export const some = <T>(kind: Kind<T>): Argument<T[]> => ({ kind, count: "some" });
/** All words from here on, flags too: another command. */
export const verbatim = (completes: "command" | "file"): Argument<string[]> => ({
  kind: { ...text, label: "command", completes },
  count: "verbatim",
});

/** A flag that is there or not. `short` is a letter, or "" for one that has only its long name. */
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
    if (found === undefined) throw new UsageError(`"${word}" is none of ${words.join(", ")}.`);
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
    if (value > to) throw new UsageError(`${label}: ${word} is too much, ${to} at most.`);
    if (Number.isSafeInteger(value) && value >= from) return value;
    throw new UsageError(
      `${label}: "${word}" is not a whole number${from === Number.MIN_SAFE_INTEGER ? "" : ` from ${from} on`}.`,
    );
  },
});

export const seconds: Kind<number> = {
  label: "seconds",
  read: (word) => {
    const value = Number(word);
    if (word.trim() !== "" && value >= 0 && value <= 2_000_000) return value;
    throw new UsageError(`"${word}" is not a number of seconds.`);
  },
};

/** A word that turns a flag on or off: "true", "ephemeral=false". */
const SWITCH = /^(?:\w+=)?(?:(true|yes|y|on|1|watch)|false|no|n|off|0)$/i;

export const truth: Kind<boolean> = {
  label: "true|false",
  fits: (word) => SWITCH.test(word),
  read: (word) => {
    const match = SWITCH.exec(word);
    if (match === null) throw new UsageError(`"${word}" is neither true nor false.`);
    return match[1] !== undefined;
  },
};

/** A text that may be left out before a switch with its name: "first=true". */
export const unlabelled: Kind<string> = { ...text, fits: (word) => !(word.includes("=") && SWITCH.test(word)) };

/** Of zk-shell's switches, one that has nothing to switch here. */
export const idle: Flag<boolean> = on("", "For zk-shell's scripts; here it changes nothing");

/** "scheme:id:perms,…", or with spaces between them as in zk-shell; the id may have colons of its own. */
export const accessList: Kind<ACL[]> = {
  label: "acl",
  fits: (word) => !SWITCH.test(word),
  read: (word) => word.split(/(?<=:[cdrwa]*)(?:,|\s+(?=\w+:))|,(?=\w+:)/).map(readEntry),
};

function readEntry(entry: string): ACL {
  const match = /^([^:]*):(.*):([cdrwa]*)$/s.exec(entry);
  if (match === null) {
    throw new UsageError(
      `"${entry}" is not an ACL entry. It is written scheme:id:permissions, the permissions as letters of cdrwa: world:anyone:r`,
    );
  }
  const [, scheme = "", id = "", perms = ""] = match;
  if (scheme !== "username_password") return acl(scheme, id, perms);
  const [user = "", ...password] = id.split(":");
  return digestAcl(user, password.join(":"), perms);
}
