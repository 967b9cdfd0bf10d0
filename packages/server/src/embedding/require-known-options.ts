/** Rejects unknown options, because a server must not start without a setting that the caller believes it has passed. */
export function requireKnownOptions(functionName: string, options: object, known: readonly string[]): void {
  const unknown = Object.keys(options).find((name) => !known.includes(name));
  if (unknown === undefined) return;
  throw new TypeError(
    `${functionName} has no option "${unknown}"; expected ${known.join(" or ")}. Pass settings to loadConfig as overrides`,
  );
}
