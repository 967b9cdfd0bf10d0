/** What the servers of an ensemble tell of themselves by their four-letter words, Apache's and ours. */
import { fourLetterWord, type ServerView, type ViewOptions } from "@vivarium/client";

export interface ServerFacts {
  readonly view: ServerView;
  /** "server 2 (zk2:2181)" */
  readonly name: string;
  /** Of `mntr`, without "zk_"; empty when it is not answered, as are the others. */
  readonly figures: ReadonlyMap<string, number>;
  /** From `mntr`; undefined if the server has none, or only a provisional one. */
  readonly clusterId?: string | undefined;
  /** Of `conf`. */
  readonly settings: ReadonlyMap<string, string>;
  /** Of `envi`. */
  readonly environment: ReadonlyMap<string, string>;
  readonly dump: string;
  /** Of `cons`: clients' addresses, one for each connection. */
  readonly clients: readonly string[];
  /** How far its clock is before this machine's, in milliseconds, and how exactly that is known; undefined for Apache's. */
  readonly clock: { readonly aheadMs: number; readonly exactToMs: number } | undefined;
  /** Words that its `4lw.commands.whitelist` lacks. */
  readonly refused: readonly string[];
  /** Words that it does not answer because it requires authentication. */
  readonly restricted?: readonly string[];
}

const WORDS = ["mntr", "conf", "hash", "envi", "dump", "cons"] as const;
type Word = (typeof WORDS)[number];

export async function askServer(view: ServerView, options: Omit<ViewOptions, "hosts">): Promise<ServerFacts> {
  const answers = {} as Record<Word, string>;
  const refused: string[] = [];
  const restricted: string[] = [];
  let clock: ServerFacts["clock"];
  for (const word of WORDS) {
    const sentMs = Date.now();
    const answer = view.isServing && view.client !== null ? await answerOf(view.client, word, options) : "";
    const tookMs = Date.now() - sentMs;
    const isRefused = / is not executed because it is not in the whitelist/.test(answer);
    if (isRefused) refused.push(word);
    const isRestricted = answer.startsWith(`${word} is not executed because this server requires authentication`);
    if (isRestricted) restricted.push(word);
    answers[word] = isRefused || isRestricted ? "" : answer;
    const wallMs = Number(/^zk_wall_time_ms\t(\d+)$/m.exec(answers[word])?.[1] ?? Number.NaN);
    if (!Number.isNaN(wallMs)) clock = { aheadMs: wallMs - (sentMs + tookMs / 2), exactToMs: tookMs / 2 };
  }
  return {
    view,
    refused,
    restricted,
    clock,
    dump: answers.dump,
    name: view.id === null ? String(view.client) : `server ${view.id} (${view.client ?? "no client port"})`,
    figures: new Map(pairs(answers.mntr, /^zk_(\S+)\t(-?[\d.]+)$/gm).map(([name, value]) => [name, Number(value)])),
    clusterId: /^zk_cluster_id\t(\S+)\nzk_cluster_id_state\tconfirmed$/m.exec(answers.mntr)?.[1],
    settings: new Map(pairs(answers.conf, /^([\w.]+)=(.*)$/gm)),
    environment: new Map(pairs(answers.envi, /^([\w.]+)=(.*)$/gm)),
    clients: [...answers.cons.matchAll(/^ \/(.+):\d+\[/gm)].map(([, host = ""]) => host),
  };
}

const pairs = (text: string, pattern: RegExp): [string, string][] =>
  [...text.matchAll(pattern)].map(([, name = "", value = ""]) => [name, value]);

/** Empty when there is none: that it does not serve is told by its view. */
const answerOf = (client: string, word: Word, options: Omit<ViewOptions, "hosts">): Promise<string> =>
  fourLetterWord(client, word, options).catch(() => "");
