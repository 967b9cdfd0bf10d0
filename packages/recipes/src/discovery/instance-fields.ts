import { checkOptions } from "@vivarium/client/internal";
import { describeValue } from "../core/arguments.ts";
import type { ServiceInstance } from "./service-instance.ts";

type Rule = readonly [expected: string, isValid: (value: unknown) => boolean];

const TEXT: Rule = ["a string", (value) => typeof value === "string"];
const OPTIONAL_TEXT: Rule = ["a string or null", (value) => value === null || typeof value === "string"];
const PORT: Rule = ["an integer or null", (value) => value === null || Number.isInteger(value)];

const RULES: Readonly<Record<keyof ServiceInstance, Rule>> = {
  name: TEXT,
  id: TEXT,
  address: OPTIONAL_TEXT,
  port: PORT,
  sslPort: PORT,
  payload: ["any JSON value", () => true],
  registrationTimeUTC: ["a number of milliseconds", Number.isFinite],
  serviceType: [
    '"DYNAMIC", "STATIC" or "PERMANENT"',
    (value) => value === "DYNAMIC" || value === "STATIC" || value === "PERMANENT",
  ],
  uriSpec: OPTIONAL_TEXT,
  enabled: ["a boolean", (value) => typeof value === "boolean"],
};

const FIELD_NAMES = Object.fromEntries(Object.keys(RULES).map((name) => [name, true as const]));

/**
 * Validates fields of an instance, and returns those that are not undefined.
 * @param op The method, for the message.
 * @throws TypeError
 */
export function checkedFields<Fields extends Partial<ServiceInstance>>(op: string, fields: Fields): Fields {
  checkOptions(op, fields, FIELD_NAMES);
  const entries = Object.entries(fields).filter(([, value]) => value !== undefined);
  for (const [name, value] of entries) {
    const [expected, isValid] = RULES[name as keyof ServiceInstance];
    if (!isValid(value)) throw new TypeError(`${op}: ${name} is ${describeValue(value)}; expected ${expected}`);
  }
  return Object.fromEntries(entries) as Fields;
}
