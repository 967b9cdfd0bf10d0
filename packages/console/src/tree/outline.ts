export interface Row {
  readonly path: string;
  readonly name: string;
  /** The nesting level, which is 0 for the root. */
  readonly depth: number;
  readonly isOpen: boolean;
}

interface Directory {
  readonly path: string;
  readonly parent: Directory | undefined;
  readonly depth: number;
  names: readonly string[];
  /** The expanded children, sorted by name. */
  opened: { readonly name: string; at: number; readonly directory: Directory }[];
  /** The number of visible descendants. */
  rows: number;
}

const ROOT = "/";
const childPath = (parent: string, name: string): string => (parent === ROOT ? `/${name}` : `${parent}/${name}`);

/**
 * Maps between row indexes and paths in a partly expanded tree. A znode can have a million children, so rows are not
 * stored. Each expanded znode keeps its sorted child names and its number of visible descendants, and lookups descend
 * from the root.
 */
export class Outline {
  readonly #open = new Map<string, Directory>();
  readonly #root: Directory;

  constructor() {
    this.#root = this.#directory(ROOT, undefined);
    this.#open.set(ROOT, this.#root);
  }

  #directory(path: string, parent: Directory | undefined): Directory {
    return { path, parent, depth: (parent?.depth ?? -1) + 1, names: [], opened: [], rows: 0 };
  }

  /** The number of rows, including the root. */
  get rows(): number {
    return this.#root.rows + 1;
  }

  get openPaths(): string[] {
    return [...this.#open.keys()];
  }

  isOpen(path: string): boolean {
    return this.#open.has(path);
  }

  childrenOf(path: string): readonly string[] {
    return this.#open.get(path)?.names ?? [];
  }

  /** Expands a znode or updates its children. Does nothing if its parent is collapsed or does not list it. */
  setChildren(path: string, names: readonly string[]): void {
    let directory = this.#open.get(path);
    if (directory === undefined) {
      const slash = path.lastIndexOf("/");
      const parent = this.#open.get(path.slice(0, slash) || ROOT);
      const name = path.slice(slash + 1);
      const at = parent === undefined ? -1 : indexIn(parent.names, name);
      if (parent === undefined || at === -1) return;
      directory = this.#directory(path, parent);
      this.#open.set(path, directory);
      parent.opened.push({ name, at, directory });
      parent.opened.sort((a, b) => a.at - b.at);
    }
    directory.names = [...names].sort(byCode);
    const remaining: Directory["opened"] = [];
    for (const child of directory.opened) {
      child.at = indexIn(directory.names, child.name);
      if (child.at === -1) this.#removeSubtree(child.directory);
      else remaining.push(child);
    }
    directory.opened = remaining;
    this.#updateRowCounts(directory);
  }

  close(path: string): void {
    const directory = this.#open.get(path);
    if (directory?.parent === undefined) return;
    const { parent } = directory;
    parent.opened = parent.opened.filter((child) => child.directory !== directory);
    this.#removeSubtree(directory);
    this.#updateRowCounts(parent);
  }

  #removeSubtree(directory: Directory): void {
    this.#open.delete(directory.path);
    for (const { directory: below } of directory.opened) this.#removeSubtree(below);
  }

  #updateRowCounts(from: Directory): void {
    for (let directory: Directory | undefined = from; directory !== undefined; directory = directory.parent) {
      directory.rows = directory.names.length;
      for (const { directory: below } of directory.opened) directory.rows += below.rows;
    }
  }

  /** Returns the row at `index`, or undefined past the last row. */
  at(index: number): Row | undefined {
    if (index === 0) return { path: ROOT, name: ROOT, depth: 0, isOpen: true };
    let directory = this.#root;
    for (let left = index - 1; ;) {
      // The rows contributed by expanded siblings before the target.
      let skippedRows = 0;
      let deeper: Directory | undefined;
      for (const { at, directory: below } of directory.opened) {
        if (left <= at + skippedRows) break;
        if (left <= at + skippedRows + below.rows) {
          left -= at + skippedRows + 1;
          deeper = below;
          break;
        }
        skippedRows += below.rows;
      }
      if (deeper === undefined) return this.#row(directory, left - skippedRows);
      directory = deeper;
    }
  }

  #row({ path: parent, names, depth }: Directory, nth: number): Row | undefined {
    const name = names[nth];
    if (name === undefined) return undefined;
    const path = childPath(parent, name);
    return { path, name, depth: depth + 1, isOpen: this.#open.has(path) };
  }

  /** Returns the row index of a path, or -1 if it is not visible. */
  indexOf(path: string): number {
    if (path === ROOT) return 0;
    const slash = path.lastIndexOf("/");
    const parent = this.#open.get(path.slice(0, slash) || ROOT);
    if (parent === undefined) return -1;
    const at = indexIn(parent.names, path.slice(slash + 1));
    if (at === -1) return -1;
    let index = this.indexOf(parent.path) + 1 + at;
    for (const { at: opened, directory } of parent.opened) if (opened < at) index += directory.rows;
    return index;
  }
}

/** Compares by UTF-16 code unit, which sorts sequential znodes by their sequence number. */
function byCode(a: string, b: string): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}

function indexIn(sorted: readonly string[], name: string): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((sorted[middle] ?? "") < name) low = middle + 1;
    else high = middle;
  }
  return sorted[low] === name ? low : -1;
}
