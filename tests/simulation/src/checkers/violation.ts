/** A violation of one of ZooKeeper's guarantees. */
export interface Violation {
  /** A short name for the guarantee, the same for every seed. */
  readonly rule: string;
  /** A description of the observed behavior. */
  readonly description: string;
  /** Paths, sessions and servers involved. The failure report uses them to select trace lines. */
  readonly subjects: readonly string[];
}

export type Report = (found: Violation) => void;

export function violation(rule: string, description: string, ...subjects: string[]): Violation {
  return { rule, description, subjects };
}
