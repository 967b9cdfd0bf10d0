/**
 * Validates options objects at run time, so that a misspelled option, a value of the wrong type or an argument in the
 * style of another client library is not silently ignored.
 */
import { nearestName } from "@vivarium/core/base";
import type { ACL } from "@vivarium/core/protocol";

/** The keys of an options type as a run-time value. Omitting a key is a compile error. */
export type OptionNames<Options> = Readonly<Record<keyof Options, true>>;

/** The run-time type of an option or argument. */
export interface ValueType {
  /** Completes the sentence "expected …". */
  readonly expected: string;
  accepts(value: unknown): boolean;
}

/** The type of each option. Omitting a key is a compile error. */
export type OptionTypes<Options> = Readonly<Record<keyof Options, ValueType>>;

type AnyOptionTypes = Readonly<Record<string, ValueType>>;

const isObject = (value: unknown): value is Record<string, unknown> => typeof value === "object" && value !== null;

/** Returns the type of objects that have all the given methods. */
export function objectWith(methods: readonly string[], expected: string): ValueType {
  return {
    expected,
    accepts(value) {
      if (!isObject(value)) return false;
      for (const method of methods) if (typeof value[method] !== "function") return false;
      return true;
    },
  };
}

export const BOOLEAN: ValueType = { expected: "true or false", accepts: (value) => typeof value === "boolean" };
export const NUMBER: ValueType = { expected: "a number", accepts: (value) => typeof value === "number" };
export const STRING: ValueType = { expected: "a string", accepts: (value) => typeof value === "string" };
export const FUNCTION: ValueType = { expected: "a function", accepts: (value) => typeof value === "function" };
export const ARRAY: ValueType = { expected: "an array", accepts: Array.isArray };
export const OBJECT: ValueType = { expected: "an object", accepts: isOptionsObject };
export const POSITIVE: ValueType = {
  expected: "a number more than 0",
  accepts: (value) => typeof value === "number" && value > 0,
};
export const NON_NEGATIVE: ValueType = {
  expected: "a number of 0 or more",
  accepts: (value) => typeof value === "number" && value >= 0,
};
export const SIGNAL = objectWith(["addEventListener"], "an AbortSignal, such as controller.signal");
export const CODEC = objectWith(["encode", "decode"], "a codec, such as text or json()");
export const CLOCK = objectWith(["monotonicMs", "wallMs", "setTimer"], "a Clock");
export const NETWORK = objectWith(["connect"], "an object with a connect method");
export const ACL_LIST: ValueType = {
  expected: 'an array of { perms, id: { scheme, id } }, such as OPEN_ACL_UNSAFE or [worldACL("r")]',
  accepts: (value) => Array.isArray(value) && value.every(isAclEntry),
};

function isAclEntry(entry: Partial<ACL> | null | undefined): boolean {
  return Number.isInteger(entry?.perms) && isTextOrNull(entry?.id?.scheme) && isTextOrNull(entry?.id?.id);
}

const isTextOrNull = (value: unknown): boolean => typeof value === "string" || value === null;

/** False for arrays, buffers, promises, signals and other built-in objects. */
function isOptionsObject(value: unknown): value is Record<string, unknown> {
  return Object.prototype.toString.call(value) === "[object Object]";
}

/** Describes a value for an error message. It omits the content of objects and most strings, which may be secret. */
export function describeArgument(value: unknown): string {
  if (typeof value === "string") return /^(true|false|-?[\d.]+)$/.test(value) ? `the string "${value}"` : "a string";
  if (typeof value === "function") return "a function";
  if (!isObject(value)) return typeof value === "bigint" ? `${value}n` : String(value);
  if (Array.isArray(value)) return "an array";
  const type = Object.prototype.toString.call(value).slice("[object ".length, -1);
  return type === "Object" ? "an object" : `${/^(A|E|I|O)/.test(type) ? "an" : "a"} ${type}`;
}

/** Returns a message if an option or argument does not have the given type. */
export function typeProblem(name: string, value: unknown, type: ValueType): string | undefined {
  return type.accepts(value) ? undefined : `${name} is ${describeArgument(value)}; expected ${type.expected}`;
}

/** Option names from other client libraries, with the equivalent option here and the value to give it. */
const SUGGESTIONS = new Map<string, [option: string, value?: string]>([
  ["ephemeral", ["mode", "CreateMode.EPHEMERAL"]],
  ["sequence", ["mode", "CreateMode.PERSISTENT_SEQUENTIAL or CreateMode.EPHEMERAL_SEQUENTIAL"]],
  ["sequential", ["mode", "CreateMode.PERSISTENT_SEQUENTIAL or CreateMode.EPHEMERAL_SEQUENTIAL"]],
  ["flags", ["mode"]],
  ["acls", ["acl"]],
  ["makepath", ["makeParents"]],
  ["watcher", ["watch"]],
  ["timeout", ["sessionTimeoutMs"]],
  // The first field of a Stat that was passed as the options.
  ["czxid", ["version", "stat.version instead of the whole Stat"]],
]);

function unknownOptionProblem(name: string, validOptions: object): string {
  const validNames = Object.keys(validOptions);
  const [option = "", value] = SUGGESTIONS.get(name) ?? [];
  const equivalent = value === undefined ? option : `${option}: ${value}`;
  const withUnit = validNames.find((valid) => valid === `${name}Ms`);
  const suggestion = validNames.includes(option) ? equivalent : (withUnit ?? nearestName(name, validNames));
  if (suggestion !== undefined) return `unknown option ${name}; use ${suggestion}`;
  return `unknown option ${name}; valid options are ${validNames.join(", ") || "none"}`;
}

function notAnObjectProblem(options: unknown, validOptions: object): string {
  const example = `{ ${Object.keys(validOptions).join(", ")} }`;
  return `the options are ${describeArgument(options)}; expected an object with any of ${example}`;
}

/**
 * Returns a message if `options` is not an object, or has an unknown or wrongly typed option. An option that is
 * undefined counts as absent. For valid options this allocates nothing.
 */
export function optionsProblem(options: unknown, types: AnyOptionTypes): string | undefined {
  if (!isOptionsObject(options)) return notAnObjectProblem(options, types);
  for (const name in options) {
    const value = options[name];
    if (value === undefined) continue;
    const type = Object.hasOwn(types, name) ? types[name] : undefined;
    const problem = type === undefined ? unknownOptionProblem(name, types) : typeProblem(name, value, type);
    if (problem !== undefined) return problem;
  }
  return undefined;
}

/**
 * Validates the options object of a recipe's constructor or method.
 * @param name The class or method, for the message.
 * @throws TypeError if `options` is not an object of options, or has an unknown one
 */
export function checkOptions(name: string, options: unknown, validNames: Readonly<Record<string, true>>): void {
  // An AbortController is a valid `{ signal }`, although its `abort` method is enumerable.
  if (options instanceof AbortController && "signal" in validNames) return;
  if (!isOptionsObject(options)) throw new TypeError(`${name}: ${notAnObjectProblem(options, validNames)}`);
  for (const option in options) {
    if (validNames[option] === true || options[option] === undefined) continue;
    throw new TypeError(`${name}: ${unknownOptionProblem(option, validNames)}`);
  }
}
