/**
 * Parsers for the four-letter words `cons`, `dump`, `wchc` and `mntr`. The gateway uses these because both Apache
 * ZooKeeper and Vivarium support them on the client port.
 */

/** One connection in the output of `cons`. */
export interface ConnectedClient {
  /** The session ID, such as "0x1000a3c5f2b0000". */
  readonly session: string;
  /** The client's address and port, such as "127.0.0.1:35658". */
  readonly address: string;
  readonly timeoutMs: number;
  /** When the connection was established, as Unix time in milliseconds. */
  readonly connectedAtMs: number;
  readonly received: number;
  readonly sent: number;
  /** The number of outstanding requests. */
  readonly queued: number;
  /** The average request latency. */
  readonly avgLatencyMs: number;
  readonly maxLatencyMs: number;
}

/** Whether the server refused to run the four-letter word. */
export function isRefusal(output: string): boolean {
  return /^\w{4} is not executed because /.test(output);
}

/** Parses `cons`. Skips connections without a session, such as the one that sent the command. */
export function parseConnections(output: string): ConnectedClient[] {
  return [...output.matchAll(/^ *\/([^\s(]+)\[\d+\]\((.*)\)$/gm)].flatMap(([, address = "", list = ""]) => {
    const fields = Object.fromEntries(list.split(",").map((part) => part.split("=")));
    if (fields["sid"] === undefined) return [];
    return {
      session: fields["sid"],
      address,
      timeoutMs: Number(fields["to"]),
      connectedAtMs: Number(fields["est"]),
      received: Number(fields["recved"]),
      sent: Number(fields["sent"]),
      queued: Number(fields["queued"]),
      avgLatencyMs: Number(fields["avglat"]),
      maxLatencyMs: Number(fields["maxlat"]),
    };
  });
}

export interface Dump {
  /** All sessions that the server knows, including those connected elsewhere. */
  readonly sessions: readonly string[];
  readonly ephemerals: ReadonlyMap<string, readonly string[]>;
}

export function parseDump(output: string): Dump {
  // Not ^ and $ with the m flag: they also match at U+2028, which a path may contain.
  const [sessions = "", owned = ""] = output.split(/(?<![^\n])(?:Connections dump|ephemeral nodes dump):\n/);
  return {
    sessions: [...sessions.matchAll(/^[ \t]*(0x[0-9a-f]+)(?:\t\d+ms)?$/gm)].map(([, id = ""]) => id),
    ephemerals: parsePathsBySession(owned),
  };
}

/** Parses session IDs that are each followed by indented paths, as in `wchc` and in part of `dump`. */
export function parsePathsBySession(output: string): Map<string, string[]> {
  const pathsBySession = new Map<string, string[]>();
  let paths: string[] | undefined;
  for (const line of output.split("\n").slice(0, -1)) {
    if (line.startsWith("\t")) {
      paths?.push(line.slice(1));
      continue;
    }
    const session = /^(0x[0-9a-f]+):?$/.exec(line)?.[1];
    paths = [];
    if (session !== undefined) pathsBySession.set(session, paths);
  }
  return pathsBySession;
}

/** Parses `mntr`, converting numeric values to numbers. */
export function parseMetrics(output: string): Record<string, number | string> {
  const rows = [...output.matchAll(/^(\w+)\t(.*)$/gm)].map(([, name = "", text = ""]) => {
    const number = Number(text);
    return [name, text === "" || Number.isNaN(number) ? text : number] as const;
  });
  return Object.fromEntries(rows);
}
