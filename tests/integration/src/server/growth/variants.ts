/** Derives requests of any size from a small sample, by enlarging one string, list or object at a time. */

export interface Variant {
  readonly title: string;
  /** Returns the sample with one part enlarged to roughly `size` bytes. */
  at(size: number): unknown;
}

/** The placeholder in a sample that is replaced by a counter, so that the copies in a list differ. */
const COUNTER = "7";
/** A list has one element for this many bytes of the size. */
const ELEMENT_BYTES = 32;

/** Text that is inserted into a JSON body as it is. `JSON.stringify` cannot write a deeply nested value. */
class RawJson {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

export const times = <T>(count: number, item: (index: number) => T): T[] =>
  Array.from({ length: count }, (_, index) => item(index));

const numbered = (text: string, index: number): string =>
  text.includes(COUNTER) ? text.replaceAll(COUNTER, String(index + 2)) : text;

const STRINGS: Record<string, (text: string, size: number) => string> = {
  long: (text, size) => text + "a".repeat(size),
  "long and not Latin-1": (text, size) => text + "я".repeat(size / 2),
  deep: (text, size) => text + "/a".repeat(size / 2),
  "a list": (text, size) => times(size / ELEMENT_BYTES, (index) => numbered(text, index)).join(","),
  "invalid after many spaces": (text, size) => `${text}${" ".repeat(size)}\0`,
};

const LISTS: Record<string, (element: unknown, index: number) => unknown> = {
  "equal elements": (element) => element,
  "different elements": (element, index) => mapStrings(element, (text) => numbered(text, index)),
  "invalid strings": (element) => mapStrings(element, () => "\0"),
};

const JSON_LISTS: typeof LISTS = {
  "empty objects": () => ({}),
  "negative numbers": () => -1,
  "unknown keys": (element, index) => (index % 8 === 0 ? { ...(element as object), unknown: 0 } : null),
};

const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === "object" && value !== null && Object.getPrototypeOf(value) === Object.prototype;

function mapStrings(value: unknown, change: (text: string) => string): unknown {
  if (typeof value === "string") return change(value);
  if (Array.isArray(value)) return value.map((element) => mapStrings(element, change));
  if (!isRecord(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([key, field]) => [key, mapStrings(field, change)]));
}

/** @param isJson whether the sample is sent as JSON, which also allows values of the wrong type */
export function variantsOf(sample: unknown, isJson = false): Variant[] {
  if (typeof sample === "string") {
    return Object.entries(STRINGS).map(([title, grow]) => ({ title, at: (size) => grow(sample, size) }));
  }
  if (sample instanceof Uint8Array) {
    const texts = variantsOf(Buffer.from(sample).toString());
    return texts.map(({ title, at }) => ({ title, at: (size) => Buffer.from(at(size) as string) }));
  }
  if (Array.isArray(sample)) return listVariants(sample, isJson);
  if (!isRecord(sample)) return [];
  const fields = Object.entries(sample).flatMap(([key, field]) =>
    variantsOf(field, isJson).map(({ title, at }) => ({
      title: `${key}: ${title}`,
      at: (size: number) => ({ ...sample, [key]: at(size) }),
    })),
  );
  if (!isJson) return fields;
  const keys = (size: number) => Object.fromEntries(times(size / ELEMENT_BYTES, (index) => [`/${index}`, -1]));
  return [...fields, { title: "many keys", at: (size) => ({ ...sample, ...keys(size) }) }];
}

function listVariants(sample: readonly unknown[], isJson: boolean): Variant[] {
  if (sample.length === 0) return [];
  const repeated = (lists: typeof LISTS, elementBytes: number) =>
    Object.entries(lists).map(([title, element]) => ({
      title,
      at: (size: number) => times(size / elementBytes, (index) => element(sample[index % sample.length], index)),
    }));
  const long = [...repeated(LISTS, ELEMENT_BYTES), ...(isJson ? repeated(JSON_LISTS, 4) : [])];
  const elements = sample.flatMap((element, index) =>
    variantsOf(element, isJson).map(({ title, at }) => ({
      title: `${index}: ${title}`,
      at: (size: number) => sample.map((other, otherIndex) => (otherIndex === index ? at(size) : other)),
    })),
  );
  const nested = { title: "nested", at: (size: number) => new RawJson("[".repeat(size / 2) + "]".repeat(size / 2)) };
  return [...long, ...elements, ...(isJson ? [nested] : [])];
}

export function jsonOf(value: unknown): string {
  let raw = "";
  const json = JSON.stringify(value, (_, part) => {
    if (!(part instanceof RawJson)) return part;
    raw = part.text;
    return "RAW";
  });
  return json.replace('"RAW"', raw);
}
