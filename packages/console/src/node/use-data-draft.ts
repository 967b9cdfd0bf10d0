import { useLayoutEffect, useState } from "preact/hooks";
import { notifierOfAction, notify } from "../components/notices.tsx";
import { type Node, nameOf } from "../gateway/nodes.ts";
import { hasErrorCode, wasRefused } from "../gateway/request.ts";
import { detectFormat, type Format, findSyntaxError, formatsFor, fromText, toText } from "./data-formats.ts";
import { type Draft, DraftSlot } from "./drafts.ts";
import { wrapPayload } from "./payload.ts";
import { hasSameVersion, isConflict, saveData } from "./save-data.ts";
import type { ShownNode } from "./use-node.ts";

interface EditedText {
  readonly text: string;
  readonly format: Format;
}

interface Base {
  readonly value: EditedText;
  /** The version that the user last saw, on which a save is conditional. */
  readonly node: ShownNode;
  /** The saves sent since then. A read tells whether one was applied, even if its response was lost. */
  readonly writes: readonly { readonly value: EditedText; readonly data: Uint8Array }[];
}

/** Returns the payload of a znode as text, in another format if `format` cannot represent it. */
export function storedText({ path, payload: { bytes } }: ShownNode, format: Format): string {
  return toText(bytes, formatsFor(bytes).includes(format) ? format : detectFormat(bytes, nameOf(path)));
}

function baseOf(node: ShownNode, format: Format): Base {
  return { value: { text: storedText(node, format), format }, node, writes: [] };
}

/** Returns the draft's own write that has produced this version of the znode, if any. */
function findOwnWrite({ node: seen, writes }: Base, node: Node) {
  if (hasSameVersion(seen, node) || seen.stat.czxid !== node.stat.czxid) return undefined;
  const stored = node.data ?? new Uint8Array();
  return writes.findLast(({ data }) => data.length === stored.length && data.every((byte, at) => byte === stored[at]));
}

const hadNoEffect = (error: unknown): boolean =>
  wasRefused(error) || isConflict(error) || hasErrorCode(error, "QUOTAEXCEEDED", "THROTTLEDOP", "NOTREADONLY");

/** Returns the version that a draft started from, for a page that has not been able to read the znode. */
export const nodeOfDraft = (path: string): ShownNode | undefined =>
  new DraftSlot<EditedText, Base>("data", path).current?.base.node;

export interface DataDraft {
  readonly draft: Draft<EditedText, Base> | undefined;
  /** Whether another client has changed or recreated the znode since the version that the user saw. */
  readonly isStale: boolean;
  /** Whether the last save has failed in a way that leaves open whether it was applied. */
  readonly isInDoubt: boolean;
  start(format: Format): void;
  change(value: EditedText): void;
  /** Accepts the version that is shown, so that the next save overwrites it. */
  keep(): void;
  discard(): void;
  /**
   * Saves the draft and reports the outcome.
   * @param isStrict whether a syntax error prevents the save
   * @returns whether the save failed because the znode had changed
   */
  save(isStrict: boolean): Promise<boolean>;
}

/**
 * Manages the draft of a znode's data.
 * @param node the version that is shown
 * @param reload reads the znode again
 */
export function useDataDraft(node: ShownNode, reload: () => Promise<void>): DataDraft {
  const slot = new DraftSlot<EditedText, Base>("data", node.path);
  const draft = slot.current;
  const [unanswered, setUnanswered] = useState<Base["writes"]>();
  const ownWrite = draft && findOwnWrite(draft.base, node);
  const reportSaved = () => notify(slot.current ? "Saved. Your later changes are not saved yet." : "Saved.");
  useLayoutEffect(() => {
    if (draft === undefined || draft.isSaving || ownWrite === undefined) return;
    slot.markSaved({ value: ownWrite.value, node, writes: [] });
    // A confirmed save has already moved its value into the base, and has been reported.
    if (ownWrite.value !== draft.base.value) reportSaved();
  });

  const write = async ({ value, base, id }: Draft<EditedText, Base>, isStrict: boolean): Promise<Base> => {
    const problem = isStrict ? await findSyntaxError(value.text, value.format) : undefined;
    if (problem !== undefined) throw new Error(problem);
    const data = await wrapPayload({ ...base.node.payload, bytes: fromText(value.text, value.format) });
    if (slot.current?.id !== id) throw new Error("The edit was discarded before it was saved.");
    const sent = { ...base, writes: [...base.writes, { value, data }] };
    slot.update({ base: sent });
    try {
      await saveData(base.node, data);
      return { ...sent, value };
    } catch (error) {
      if (!hadNoEffect(error)) setUnanswered(sent.writes);
      throw error;
    } finally {
      await reload();
    }
  };

  const isIdle = draft !== undefined && !draft.isSaving && ownWrite === undefined;
  return {
    draft,
    isStale: isIdle && !hasSameVersion(draft.base.node, node),
    isInDoubt: isIdle && unanswered === draft.base.writes,
    start: (format) => slot.start(baseOf(node, format)),
    change(value) {
      const base = slot.current?.base;
      if (base === undefined || base.value.format === value.format) slot.update({ value });
      else slot.update({ value, base: { ...base, value: baseOf(base.node, value.format).value } });
    },
    keep: () => draft && slot.update({ base: baseOf(node, draft.value.format) }),
    discard: () => slot.discard(),
    async save(isStrict) {
      const report = notifierOfAction();
      try {
        if (await slot.save((sent) => write(sent, isStrict))) reportSaved();
      } catch (error) {
        if (isConflict(error)) return true;
        report((error as Error).message, true);
      }
      return false;
    },
  };
}
