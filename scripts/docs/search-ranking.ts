// Ranks search results. The search dialog in the browser and the check in searches.ts both run this module on the same
// index. It adds stemming, synonyms, phrase matching and a limit per page to MiniSearch.
import MiniSearch, { type SearchOptions, type SearchResult } from "minisearch";
import { stemmer } from "stemmer";

const STOP_WORDS = new Set(
  "a an and are can do does for from how i in is it my of on or the to what when why with".split(" "),
);

/** A search for the word on the left also finds the word on the right. */
const SYNONYMS: Record<string, string> = {
  auth: "authentication",
  login: "authentication",
  authn: "authentication",
  authz: "authorization",
  cert: "certificate",
  config: "configuration",
  env: "environment",
  ha: "availability",
  https: "tls",
  ssl: "tls",
  k8s: "kubernetes",
  mac: "macos",
  osx: "macos",
  oidc: "jwt",
  oauth: "jwt",
  namespace: "chroot",
  compaction: "purge",
  setup: "install",
  vs: "comparison",
  versus: "comparison",
};

/**
 * `keywords` is the page's description in docs/README.md, `names` are the settings, metrics or options that a section's
 * tables define, and `titles` are the headings above a section.
 */
const FIELD_BOOSTS = { title: 5, keywords: 5, names: 4, titles: 1.5, text: 1 };

/** The weight of a page by its URL. The first match applies, and the default is 1. */
const PAGE_WEIGHTS: [RegExp, number][] = [
  [/\/api\//, 0.3],
  [/\/internals\/(changelog|readme|roadmap)\./, 0.4],
  [/\/reference\/(shell-commands|metrics|configuration)\./, 0.6],
];

/** A result, with the stored fields of its section. */
type Section = SearchResult & { id: string; title?: string; keywords?: string };

const isInternal = ({ id }: Section) => id.includes("/internals/");

/** Compounds that are written both as one word and as two. They are indexed and searched as two. */
const COMPOUNDS = /\b(health(?=checks?\b)|quick(?=start\b)|data(?=cent(er|re)s?\b)|test(?=kit\b))/gi;

const wordsOf = (text: string): string[] =>
  text
    .replace(/&#?\w+;/g, " ")
    .replace(COMPOUNDS, "$& ")
    .match(/[\p{L}\p{N}]+/gu) ?? [];
const significantWordsOf = (text: string) => wordsOf(text.toLowerCase()).filter((word) => !STOP_WORDS.has(word));
const phraseOf = (text: string) => ` ${significantWordsOf(text).map(stemmer).join(" ")} `;

/** Returns the terms under which a word is indexed. */
function termsOf(word: string, field?: string) {
  const lowerCase = word.toLowerCase();
  if (STOP_WORDS.has(lowerCase)) return [];
  if (field === "text" || field === "names") return [stemmer(lowerCase)];
  // In headings, "LeaderLatch" also matches "latch", and a partly typed word matches beyond its stem.
  return [...new Set([lowerCase, stemmer(lowerCase), ...word.split(/(?<=[a-z]{2})(?=[A-Z][a-z])/).map(stemmer)])];
}

/** The MiniSearch options for building and loading the index. */
export const indexOptions = {
  fields: Object.keys(FIELD_BOOSTS),
  storeFields: ["title", "titles", "keywords"],
  tokenize: wordsOf,
  processTerm: termsOf,
};

/** Returns the sections that match one word, each with its best score. */
function matchesOf(index: MiniSearch, word: string) {
  const find = (term: string, options?: SearchOptions) =>
    index.search(term, { boost: FIELD_BOOSTS, processTerm: (same) => same, ...options });
  const weighted = (results: Section[], weight: number) =>
    results.map((result) => ({ ...result, score: result.score * weight }));
  const exact = [word, ...(Object.hasOwn(SYNONYMS, word) ? [SYNONYMS[word] ?? word] : [])].flatMap((one) =>
    find(stemmer(one)),
  );
  const results = [...exact, ...weighted(find(word, { prefix: true }), exact.length > 0 ? 0.2 : 1)];
  // Assume a typing error only if nothing else matches.
  if (results.length === 0 && word.length > 4) results.push(...find(word, { fuzzy: 0.2 }));
  return new Map(results.sort((a, b) => a.score - b.score).map((result) => [result.id, result])).values();
}

/** Returns a factor that favors sections whose heading or keywords are the query, or contain it. */
function phraseBoost({ title = "", keywords = "" }: Section, phrase: string) {
  const candidates = [title, ...keywords.split(/[,;]/)].map(phraseOf);
  if (candidates.includes(phrase)) return 3;
  return candidates.some((candidate) => candidate.includes(phrase)) ? 2 : 1;
}

function search(index: MiniSearch, query: string) {
  const words = [...new Set(significantWordsOf(query))];
  const sections = new Map<string, Section & { wordCount: number }>();
  for (const word of words) {
    for (const result of matchesOf(index, word)) {
      const { score = 0, wordCount = 0, match } = sections.get(result.id) ?? {};
      // The dialog highlights the keys of `match`.
      const highlighted = { ...match, ...result.match, [word]: [] };
      sections.set(result.id, { ...result, score: score + result.score, wordCount: wordCount + 1, match: highlighted });
    }
  }
  const byScore = (a: Section, b: Section) => b.score - a.score;
  const results = [...sections.values()];
  const phrase = phraseOf(query);
  for (const result of results) {
    const pageWeight = PAGE_WEIGHTS.find(([pattern]) => pattern.test(result.id))?.[1] ?? 1;
    result.score *= pageWeight * phraseBoost(result, phrase) * (result.wordCount / words.length) ** 2;
  }
  // Each further section of a page counts for less, so that one page does not fill the list.
  const sectionsSeen = new Map<string, number>();
  for (const result of results.sort(byScore)) {
    const page = result.id.replace(/#.*/, "");
    const seen = sectionsSeen.get(page) ?? 0;
    sectionsSeen.set(page, seen + 1);
    result.score /= 1 + 2 * seen;
  }
  // The pages for contributors come last. The exception is a query that names one of them, and no page for users.
  const isUserTopic = results.some((result) => !isInternal(result) && phraseBoost(result, phrase) > 1);
  const isNamed = ({ keywords = "" }: Section) => !isUserTopic && keywords.split(/[,;]/).map(phraseOf).includes(phrase);
  const isLast = (result: Section) => isInternal(result) && !isNamed(result);
  results.sort(byScore);
  return [...results.filter((result) => !isLast(result)), ...results.filter(isLast)];
}

/** Loads a serialized index. The search dialog calls this in place of `MiniSearch.loadJSON`. */
export function loadJSON(json: string) {
  const index = MiniSearch.loadJSON(json, indexOptions);
  return { search: (query: string) => search(index, query) };
}

export default { loadJSON };
