/**
 * Keeps unsaved edits outside the panels that show them. A panel is unmounted or fails to load when its znode is deleted
 * or becomes unreadable, and its draft must outlast that.
 *
 * A draft ends only when the user discards it, which includes leaving its page, when exactly its value was saved, or
 * when the identity changes. The node page guards the navigation, and keeps a panel on screen while it has a draft.
 *
 * When a sign-in expires, its drafts are withheld, because they can contain protected data. The user's name does not
 * release them, since ZooKeeper accepts any password. A successful read of their znode does.
 */
import { signal } from "@preact/signals";
import { onIdentityEnd } from "../gateway/sign-in.ts";

/** The stored state that the user last saw. A save is conditional on it, so each kind of draft adds its version. */
export interface Seen<Value> {
  readonly value: Value;
}

/** An unsaved edit. `Value` must be serializable as JSON. */
export interface Draft<Value, Base extends Seen<Value>> {
  readonly value: Value;
  readonly base: Base;
  readonly isSaving: boolean;
  /** Stays the same from the start of a draft to its end. */
  readonly id: number;
  readonly isWithheld?: boolean;
}

const KINDS = ["data", "acl", "child"] as const;
type Kind = (typeof KINDS)[number];
type AnyDraft = Draft<unknown, Seen<unknown>>;

const drafts = signal<Readonly<Record<string, Readonly<Partial<Record<Kind, AnyDraft | undefined>>>>>>({});
let lastId = 0;

onIdentityEnd((mayReturn) => {
  if (!mayReturn) drafts.value = {};
  for (const path of Object.keys(drafts.peek())) for (const kind of KINDS) new DraftSlot(kind, path).withhold();
});

const isSame = (a: unknown, b: unknown): boolean => JSON.stringify(a) === JSON.stringify(b);

/** The draft of one kind for one znode. The object has no state of its own, so a component can create it in each render. */
export class DraftSlot<Value, Base extends Seen<Value>> {
  readonly #kind: Kind;
  readonly #path: string;

  constructor(kind: Kind, path: string) {
    this.#kind = kind;
    this.#path = path;
  }

  /** The draft, if any. A component that reads it is rendered again when it changes. */
  get current(): Draft<Value, Base> | undefined {
    return this.#stored?.isWithheld === true ? undefined : this.#stored;
  }

  get withheld(): Draft<Value, Base> | undefined {
    return this.#stored?.isWithheld === true ? this.#stored : undefined;
  }

  get #stored(): Draft<Value, Base> | undefined {
    return drafts.value[this.#path]?.[this.#kind] as Draft<Value, Base> | undefined;
  }

  withhold(): void {
    if (this.current !== undefined) this.#set({ ...this.current, isWithheld: true });
  }

  release(): void {
    if (this.withheld !== undefined) this.#set({ ...this.withheld, isWithheld: false });
  }

  /** Starts a draft with the value of `base`. */
  start(base: Base): void {
    this.#set({ value: base.value, base, isSaving: false, id: ++lastId });
  }

  /** Changes the value, or the base once the user has seen and accepted a newer one. Does nothing without a draft. */
  update(change: Partial<Pick<Draft<Value, Base>, "value" | "base">>): void {
    const draft = this.current;
    if (draft !== undefined) this.#set({ ...draft, ...change });
  }

  discard(): void {
    this.#set(undefined);
  }

  /**
   * Saves the draft, unless a save is in flight. The user may go on editing meanwhile: see {@link markSaved}.
   * @param write writes `value` on the condition that `base` is still stored, and returns the saved state
   * @returns whether `write` was called
   * @throws the error of `write`, and keeps the draft
   */
  async save(write: (draft: Draft<Value, Base>) => Promise<Base>): Promise<boolean> {
    const sent = this.current;
    if (sent === undefined || sent.isSaving) return false;
    this.#set({ ...sent, isSaving: true });
    try {
      const saved = await write(sent);
      if (this.current?.id === sent.id) this.markSaved(saved);
      return true;
    } finally {
      const draft = this.#stored;
      if (draft?.id === sent.id) this.#set({ ...draft, isSaving: false });
    }
  }

  /** Ends the draft if its value is the saved one. Otherwise the draft continues from `saved`. */
  markSaved(saved: Base): void {
    if (isSame(this.current?.value, saved.value)) this.discard();
    else this.update({ base: saved });
  }

  #set(draft: Draft<Value, Base> | undefined): void {
    const all = drafts.peek();
    drafts.value = { ...all, [this.#path]: { ...all[this.#path], [this.#kind]: draft } };
  }
}

export const hasDraft = (kind: Kind, path: string): boolean => new DraftSlot(kind, path).current !== undefined;
export const hasWithheldDraft = (path: string): boolean =>
  KINDS.some((kind) => new DraftSlot(kind, path).withheld !== undefined);

/** Whether a draft of this znode holds work that would be lost with it. */
export function hasUnsavedChanges(path: string): boolean {
  return Object.values(drafts.value[path] ?? {}).some(
    (draft) => draft !== undefined && (draft.isSaving || !isSame(draft.value, draft.base.value)),
  );
}

export function discardDrafts(path: string): void {
  const { [path]: _discarded, ...others } = drafts.peek();
  drafts.value = others;
}
