/**
 * What servers answer to the four-letter words `cons`, `dump`, `wchc` and `mntr`, read as data: the only way that Apache's
 * servers and ours tell of their clients alike.
 */

/** A client that is connected to the server that tells of it. */
export interface ConnectedClient {
  /** As everywhere here: "0x1000a3c5f2b0000". */
  readonly session: string;
  /** "127.0.0.1:35658" */
  readonly address: string;
  readonly timeoutMs: number;
  /** Milliseconds since 1970. */
  readonly connectedMs: number;
  readonly received: number;
  readonly sent: number;
  /** Requests that wait for their answers. */
  readonly queued: number;
  /** Of one request, in milliseconds. */
  readonly averageMs: number;
  readonly longestMs: number;
}

/** True: the server does not answer this word to anybody. */
export function isRefusal(answer: string): boolean {
  return /^\w{4} is not executed because /.test(answer);
}

/** Connections without a session, such as the one that asks, are left out. */
export function readConnections(answer: string): ConnectedClient[] {
  return [...answer.matchAll(/^ *\/(.+)\[\d+\]\((.*)\)$/gm)].flatMap(([, address = "", list = ""]) => {
    const said = Object.fromEntries(list.split(",").map((part) => part.split("=")));
    if (said["sid"] === undefined) return [];
    return {
      session: said["sid"],
      address,
      timeoutMs: Number(said["to"]),
      connectedMs: Number(said["est"]),
      received: Number(said["recved"]),
      sent: Number(said["sent"]),
      queued: Number(said["queued"]),
      averageMs: Number(said["avglat"]),
      longestMs: Number(said["maxlat"]),
    };
  });
}

export interface Dump {
  /** All that the server knows of, connected to it or not. */
  readonly sessions: readonly string[];
  readonly ephemerals: ReadonlyMap<string, readonly string[]>;
}

export function readDump(answer: string): Dump {
  const [sessions = "", owned = ""] = answer.split(/^(?:Connections dump|ephemeral nodes dump):$/m);
  return {
    sessions: [...sessions.matchAll(/^\s*(0x[0-9a-f]+)(?:\t\d+ms)?$/gm)].map(([, id = ""]) => id),
    ephemerals: readPathsBySession(owned),
  };
}

/** `0x…` in a line, and below it paths that are indented: the form of `wchc`, and a part of `dump`. */
export function readPathsBySession(answer: string): Map<string, string[]> {
  const blocks = answer.matchAll(/^(0x[0-9a-f]+):?\n((?:\t.*\n)*)/gm);
  return new Map(
    [...blocks].map(([, session = "", lines = ""]) => [
      session,
      lines
        .split("\n")
        .slice(0, -1)
        .map((line) => line.slice(1)),
    ]),
  );
}

/** Numbers where they are numbers. */
export function readFigures(answer: string): Record<string, number | string> {
  const rows = [...answer.matchAll(/^(\w+)\t(.*)$/gm)].map(([, name = "", text = ""]) => {
    const number = Number(text);
    return [name, text === "" || Number.isNaN(number) ? text : number] as const;
  });
  return Object.fromEntries(rows);
}
