// The four-letter word whitelist. See Apache's FourLetterCommands.

/** Every four-letter word of Apache ZooKeeper 3.9. */
export const fourLetterWords: readonly string[] = [
  ..."conf cons crst dirs dump envi gtmk hash isro mntr ruok srst srvr stat stmk wchc wchp wchs".split(" "),
];

/**
 * Returns the enabled four-letter words. `*` enables all, `srvr` is always enabled, and read-only mode enables `isro`.
 */
export function allowedWords(options: {
  readonly whitelist: readonly string[];
  readonly readOnlyMode: boolean;
}): Set<string> {
  const { whitelist, readOnlyMode } = options;
  const star = whitelist.indexOf("*");
  const words = star === -1 ? whitelist : [...whitelist.slice(0, star), ...fourLetterWords];
  return new Set([...words, ...(readOnlyMode ? ["isro"] : []), "srvr"]);
}
