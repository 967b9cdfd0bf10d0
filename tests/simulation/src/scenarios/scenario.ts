import type { Edit, ZabRule } from "@vivarium/test-support/mutants";

/** A variant of the server with one deliberate bug. */
export type Mutant = DisabledRuleMutant | SourceEditMutant;

interface MutantBase {
  /**
   * The expected error, in the simulator's words and never the server's. A mutant that fails for another reason proves
   * nothing.
   */
  readonly fails: RegExp;
}

/** A mutant that lacks one ZAB rule. */
interface DisabledRuleMutant extends MutantBase {
  readonly without: ZabRule;
}

/** A mutant with edited source code. */
interface SourceEditMutant extends MutantBase, Edit {
  /** A description of the bug. */
  readonly bug: string;
  /** Further edits, to disable safeguards that would mask the bug. */
  readonly also?: readonly Edit[];
}

/**
 * A regression test for a known bug: the steps that trigger it, and the assertions at the end. The unmodified
 * servers must pass the scenario, and each of its mutants must fail it.
 */
export interface Scenario {
  /** The names of the bugs in known-bugs.md. */
  readonly about: readonly string[];
  readonly title: string;
  /** Edits applied both with and without a mutant, for example to lower a limit that would take too long to reach. */
  readonly setupEdits?: readonly Edit[];
  /**
   * Runs the scenario.
   *
   * @param expected For a mutant, the expected failure. A scenario that runs random seeds searches for it.
   * @throws Error if a guarantee is violated.
   */
  readonly run: (expected?: RegExp) => void | Promise<void>;
  /** Only the scenario of a safety rule has mutants. See "Text patches in tests" in CONTRIBUTING.md. */
  readonly mutants?: readonly Mutant[];
}
