/** The steps that a search still has to take in one folder, and in the folders below it. */
export class FairSteps<Step> {
  /** The steps that are left in this folder itself. */
  readonly #steps: Step[] = [];
  /** The subfolders that have steps left, in the order of their turns. */
  readonly #subfolders: FairSteps<Step>[] = [];
  readonly #parent: FairSteps<Step> | undefined;
  #isSubfolderNext = false;

  constructor(parent?: FairSteps<Step>) {
    this.#parent = parent;
  }

  /** Whether no step is left in this folder or below it. */
  get isEmpty(): boolean {
    return this.#steps.length === 0 && this.#subfolders.length === 0;
  }

  add(step: Step): void {
    this.#join();
    this.#steps.push(step);
  }

  /**
   * Removes the next step in this folder or below it. The folder's own steps alternate with those of its subfolders, which take
   * turns. A large subtree therefore cannot use up a limited number of steps before a small one beside it has had them.
   */
  take(): Step | undefined {
    const goesDown = this.#isSubfolderNext || this.#steps.length === 0;
    const subfolder = goesDown ? this.#subfolders.shift() : undefined;
    this.#isSubfolderNext = subfolder === undefined;
    if (subfolder === undefined) return this.#steps.shift();
    const step = subfolder.take();
    if (!subfolder.isEmpty) this.#subfolders.push(subfolder);
    return step;
  }

  /** Gives an empty folder a turn in its parent. */
  #join(): void {
    if (!this.isEmpty || this.#parent === undefined) return;
    this.#parent.#join();
    this.#parent.#subfolders.push(this);
  }
}
