const begin = (name: string) => `<!-- ${name}:begin -->`;
const end = (name: string) => `<!-- ${name}:end -->`;

/**
 * Replaces the generated section of a Markdown page, between `<!-- name:begin -->` and `<!-- name:end -->`.
 *
 * @throws Error if the delimiting comments are missing.
 */
export function replaceBetweenMarks(page: string, content: string, name = "bench"): string {
  const from = page.indexOf(begin(name));
  const to = page.indexOf(end(name));
  if (from < 0 || to < from) throw new Error(`the page has no ${begin(name)} followed by ${end(name)}`);
  return `${page.slice(0, from + begin(name).length)}\n\n${content}\n\n${page.slice(to)}`;
}
