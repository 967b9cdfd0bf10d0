import { signal } from "@preact/signals";
import { isMarker, parentOf } from "@vivarium/core/protocol";
import type { NodeEvent } from "@vivarium/gateway/responses";
import { LiveNodes } from "../gateway/live.ts";
import { childOf, listNames, listPages, type Stat } from "../gateway/nodes.ts";
import { hasErrorCode } from "../gateway/request.ts";
import { onIdentityEnd } from "../gateway/sign-in.ts";
import { Outline } from "./outline.ts";

/** Stats are not loaded for a znode with more children than this. */
const MAX_CHILDREN_WITH_STATS = 1000;
const MIN_PAUSE_MS = 100;
/** The pause before the next listing, as a multiple of the last listing's duration. */
const PAUSE_FACTOR = 5;
/** How long a changed row is highlighted. */
const HIGHLIGHT_MS = 1500;

/**
 * Keeps the visible part of the tree up to date. It lists an expanded znode again when its children change, and updates
 * a row when its znode changes. The longer a listing takes, the less often it is repeated.
 */
class NodeTree {
  /** Replaced when the identity ends. A listing that was requested for an earlier outline is dropped. */
  outline = new Outline();
  /** Incremented whenever the rows need to be rendered again. */
  readonly revision = signal(0);
  readonly #stats = new Map<string, Stat>();
  readonly #changedMs = new Map<string, number>();
  /** The paths that are being listed. The value is true if the children have changed again in the meantime. */
  readonly #reading = new Map<string, boolean>();
  readonly #loading = new Set<string>();
  readonly #listeners = new Set<(event: NodeEvent) => void>();
  /** The zxid at which the children of each path were listed. */
  readonly #readAt = new Map<string, number>();
  readonly #live = new LiveNodes({
    readAt: (path) => this.#readAt.get(path) ?? this.#readAt.get(parentOf(path)),
    onEvent: (event) => this.#handleEvent(event),
    onGap: () => this.reload(),
  });
  #onScreen: readonly string[] = [];
  #selected = "/";

  statOf(path: string): Stat | undefined {
    return this.#stats.get(path);
  }

  /** Whether the znode's data changed recently. */
  isHighlighted(path: string): boolean {
    return performance.now() - (this.#changedMs.get(path) ?? Number.NEGATIVE_INFINITY) < HIGHLIGHT_MS;
  }

  /** Whether the znode's children are being listed, and none of them is shown yet. */
  isLoading(path: string): boolean {
    return this.#loading.has(path) && this.outline.childrenOf(path).length === 0;
  }

  /** Subscribes to events. Returns a function that unsubscribes. */
  listen(listener: (event: NodeEvent) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Expands the ancestors of a znode, as far as they exist and are readable. */
  async reveal(path: string): Promise<void> {
    this.#selected = path;
    this.#watch();
    let parent = "/";
    for (const name of path.split("/").slice(1)) {
      const child = childOf(parent, name);
      const isMissing = this.outline.childrenOf(parent).length === 0 || this.outline.indexOf(child) === -1;
      // The node view displays the error.
      if (isMissing) await this.open(parent).catch(() => undefined);
      parent = child;
    }
  }

  /**
   * Lists the children of a znode and expands it.
   * @throws GatewayError
   */
  async open(path: string): Promise<void> {
    const { outline } = this;
    this.#loading.add(path);
    this.#changed();
    const { names, zxid } = await listNames(path).finally(() => {
      this.#loading.delete(path);
      this.#changed();
    });
    if (outline !== this.outline) return;
    this.#readAt.set(path, zxid);
    // Markers come and go with the writes of recipes, and would move all rows below them.
    this.outline.setChildren(
      path,
      names.filter((name) => !isMarker(name)),
    );
    this.#changed();
    if (names.length <= MAX_CHILDREN_WITH_STATS) void this.#loadStats(path);
  }

  close(path: string): void {
    this.outline.close(path);
    this.#changed();
  }

  async #loadStats(path: string): Promise<void> {
    const { outline } = this;
    try {
      for await (const page of listPages(path, { recursive: false, include: "stat" })) {
        if (outline !== this.outline) return;
        for (const { name, stat } of page)
          if (stat !== undefined && !isMarker(name)) this.#stats.set(childOf(path, name), stat);
      }
      this.#changed();
    } catch {
      // Without Stats, the rows only lack their badges.
    }
  }

  /** Sets the paths of the visible rows. */
  show(paths: readonly string[]): void {
    this.#onScreen = paths;
    this.#watch();
  }

  #watch(): void {
    const open = this.outline.openPaths.filter((path) => this.#onScreen.includes(path) || this.#hasRowsOnScreen(path));
    this.#live.watch([...new Set([...open, ...this.#onScreen, this.#selected])].sort());
  }

  #hasRowsOnScreen(path: string): boolean {
    return this.#onScreen.some((row) => parentOf(row) === path);
  }

  /** Reloads all expanded znodes, after missed events or a change of user. */
  reload(): void {
    for (const path of this.outline.openPaths) void this.#refresh(path);
    for (const listener of this.#listeners) listener({ type: "gap", path: this.#selected });
  }

  /** Resubscribes and reloads, because a different user may have different permissions. */
  restart(): void {
    this.#stats.clear();
    this.#live.restart();
    this.reload();
    void this.reveal(this.#selected);
  }

  /** Forgets everything that the previous identity has read, and starts again. */
  reset(): void {
    this.outline = new Outline();
    for (const known of [this.#changedMs, this.#reading, this.#loading, this.#readAt]) known.clear();
    this.show([]);
    this.restart();
    this.#changed();
  }

  /** Reloads a znode after a change of its ACL, for which ZooKeeper sends no event. */
  reloadNode(path: string): void {
    this.#handleEvent({ type: "gap", path });
  }

  #handleEvent(event: NodeEvent): void {
    const { type, path, stat } = event;
    if (stat !== undefined) this.#stats.set(path, stat);
    if (type === "dataChanged") {
      this.#changedMs.set(path, performance.now());
      setTimeout(() => this.#changed(), HIGHLIGHT_MS);
    }
    if ((type === "childrenChanged" || type === "gap") && this.outline.isOpen(path)) void this.#refresh(path);
    if (type === "deleted") {
      this.#stats.delete(path);
      this.outline.close(path);
    }
    this.#changed();
    for (const listener of this.#listeners) listener(event);
  }

  async #refresh(path: string): Promise<void> {
    if (this.#reading.has(path)) {
      this.#reading.set(path, true);
      return;
    }
    this.#reading.set(path, false);
    const startedMs = performance.now();
    try {
      await this.open(path);
    } catch (error) {
      if (hasErrorCode(error, "NONODE", "NOAUTH")) this.close(path);
    }
    const pauseMs = Math.max(MIN_PAUSE_MS, PAUSE_FACTOR * (performance.now() - startedMs));
    setTimeout(() => {
      const hasChanged = this.#reading.get(path);
      this.#reading.delete(path);
      if (hasChanged === true && this.outline.isOpen(path)) void this.#refresh(path);
    }, pauseMs);
  }

  #changed(): void {
    this.revision.value++;
  }
}

export const tree = new NodeTree();
onIdentityEnd(() => tree.reset());
