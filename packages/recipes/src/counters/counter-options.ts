import { checkOptions, type OptionNames } from "@vivarium/client/internal";
import { checkRecipeArguments, describeValue } from "../core/arguments.ts";
import { checkJournalOptions, JOURNAL_OPTIONS, type JournalOptions } from "../core/journal.ts";
import type { NumberFormat } from "./numbers.ts";

/** Options for `AtomicLong`. */
export interface CounterOptions extends JournalOptions {
  /** The encoding: that of Curator's `DistributedAtomicLong` or kazoo's `Counter`. Default "curator". */
  format?: NumberFormat | undefined;
  /** The value before the first write, a safe integer. Default 0. */
  initial?: number | undefined;
}

export const COUNTER_OPTIONS: OptionNames<CounterOptions> = { format: true, initial: true, ...JOURNAL_OPTIONS };

/**
 * Checks the arguments of a counter's constructor.
 * @throws TypeError
 */
export function checkCounterArguments(
  recipe: string,
  zk: unknown,
  path: unknown,
  options: CounterOptions,
  optionNames: Readonly<Record<string, true>>,
): void {
  checkRecipeArguments(recipe, zk, path);
  checkOptions(recipe, options, optionNames);
  checkJournalOptions(recipe, options);
  const { format = "curator", initial = 0 } = options;
  if (format !== "curator" && format !== "kazoo") {
    throw new TypeError(`${recipe}: format is ${describeValue(format)}; expected "curator" or "kazoo"`);
  }
  if (!Number.isSafeInteger(initial)) {
    throw new TypeError(`${recipe}: initial is ${describeValue(initial)}; expected an integer, as in { initial: 0 }`);
  }
}
