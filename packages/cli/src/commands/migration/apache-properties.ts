// Checks for settings such as `jute.maxbuffer`, which Vivarium also reads from zoo.cfg, and Apache ZooKeeper only from
// its command line.

import { isDeepStrictEqual } from "node:util";
import { findSetting, type Override, type PropertyEntry, type Setting } from "@vivarium/server/internal/config";

const DEFAULT_MAX_BUFFER_BYTES = 0xfffff;
const MIN_EXTRA_BYTES = 1024;

/** The sources of a server's settings. */
export interface SettingSources {
  readonly file: string;
  readonly lines: readonly PropertyEntry[];
  /** The system properties that Apache ZooKeeper has, or has according to --set, in rising precedence. */
  readonly properties: readonly Override[];
}

/** Returns the setting of this name if Apache ZooKeeper reads it only from its command line. */
export function unprefixedSetting(name: string): Setting | undefined {
  const lookup = findSetting(name);
  return lookup.as === "setting" && lookup.setting.form === "unprefixed" ? lookup.setting : undefined;
}

/** Reports the lines of zoo.cfg that change a setting for Vivarium alone. */
export function blockersFromIgnoredLines({ file, lines, properties }: SettingSources): string[] {
  return lines.flatMap(({ key, value, line }) => {
    const setting = unprefixedSetting(key);
    if (setting?.name !== key || properties.some(({ name }) => name === key)) return [];
    if (isDeepStrictEqual(setting.kind.parse(value.trim()), setting.kind.parse(setting.default ?? ""))) return [];
    return `${file}:${line}: ${key}: applies to Vivarium, but Apache ZooKeeper ignores it in this file. Remove the line, or give every server -D${key}, for example in SERVER_JVMFLAGS in java.env.`;
  });
}

/**
 * Reports a record that Apache ZooKeeper could not load. Its BinaryInputArchive rejects one that exceeds the sum of
 * `jute.maxbuffer` and `zookeeper.jute.maxbuffer.extrasize`, whose default is `jute.maxbuffer`.
 */
export function blockersFromRecordSize({ lines, properties }: SettingSources, recordBytes: number): string[] {
  const integerOf = (text: string | undefined) => (text && Number.isInteger(Number(text)) ? Number(text) : undefined);
  const property = (pattern: RegExp) => properties.findLast(({ name }) => pattern.test(name))?.value;
  const maxBytes = integerOf(property(/^jute\.maxbuffer$/)) ?? DEFAULT_MAX_BUFFER_BYTES;
  const extra =
    lines.findLast(({ key }) => key === "jute.maxbuffer.extrasize")?.value ?? property(/jute\.maxbuffer\.extrasize$/);
  if (recordBytes <= maxBytes + Math.max(integerOf(extra) ?? maxBytes, MIN_EXTRA_BYTES)) return [];
  return [
    `The data has a node or a transaction of ${recordBytes} bytes, which Apache ZooKeeper cannot load with jute.maxbuffer=${maxBytes}. Give every server a larger -Djute.maxbuffer, for example in SERVER_JVMFLAGS in java.env.`,
  ];
}
