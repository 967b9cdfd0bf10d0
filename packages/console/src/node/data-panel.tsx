import type { VNode } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { isRefusal } from "../gateway/ask.ts";
import { type Node, nameOf, writeNode } from "../gateway/nodes.ts";
import { visitor } from "../gateway/visitor.ts";
import { attempt, tell } from "../parts/notices.tsx";
import { sizeText } from "../parts/texts.ts";
import { FORMS, type Form, formNames, formOf, isSecret, isText, problemIn, read, show, tidied } from "./data-forms.ts";
import { packed } from "./gzip.ts";
import { TextArea } from "./text-area.tsx";
import type { ShownNode } from "./use-node.ts";

interface Draft {
  readonly text: string;
  readonly form: Form;
  /** The znode as it was when editing began. */
  readonly from: Node;
  /** Incremented when the text is replaced programmatically, which recreates the editor. */
  readonly round: number;
}

const NOTHING = new Uint8Array();

/** Returns the format last chosen for this znode if it can still represent the data, otherwise the detected format. */
function useForm(path: string, data: Uint8Array): [Form, (form: Form) => void] {
  const key = `vivarium.form ${path}`;
  const [chosen, setChosen] = useState(() => localStorage.getItem(key));
  const form = useMemo(
    () => formsFor(data).find((each) => each === chosen) ?? formOf(data, nameOf(path)),
    [chosen, data],
  );
  const choose = (next: Form) => {
    localStorage.setItem(key, next);
    setChosen(next);
  };
  return [form, choose];
}

const formsFor = (data: Uint8Array): readonly Form[] => (isText(data) ? FORMS : ["hex", "base64"]);

/** Validates a draft asynchronously and returns its syntax error, if any. */
function useProblem(draft: Draft | undefined): string | undefined {
  const [problem, setProblem] = useState<string>();
  useEffect(() => {
    let isLatest = true;
    void problemIn(draft?.text ?? "", draft?.form ?? "text").then((found) => isLatest && setProblem(found));
    return () => {
      isLatest = false;
    };
  }, [draft]);
  return problem;
}

/**
 * Shows and edits the data of a znode. Saving is conditional on the version that the user started from. After a
 * concurrent change, the panel offers a diff.
 */
export function DataPanel({ node, onSaved }: { readonly node: ShownNode; readonly onSaved: () => void }) {
  const data = node.unpacked ?? node.data ?? NOTHING;
  const [formAtRest, setForm] = useForm(node.path, data);
  const [draft, setDraft] = useState<Draft>();
  const [compares, setCompares] = useState(false);
  const form = draft?.form ?? formAtRest;
  const shown = useMemo(() => show(data, form), [data, form]);
  const isStale = draft !== undefined && draft.from.etag !== node.etag;
  const problem = useProblem(draft);

  const save = async () => {
    if (draft === undefined || (await problemIn(draft.text, form)) !== undefined) return;
    try {
      const bytes = read(draft.text, form);
      await writeNode(node.path, node.unpacked === undefined ? bytes : await packed(bytes), draft.from.etag);
      setDraft(undefined);
      setCompares(false);
      tell("Saved.");
    } catch (error) {
      if (isRefusal(error, "BADVERSION")) setCompares(true);
      else tell((error as Error).message, true);
    }
    onSaved();
  };
  const redraft = (old: Draft, text: string) => setDraft({ ...old, text, round: old.round + 1 });
  const choose = (next: Form) =>
    attempt(async () => {
      const bytes = draft === undefined ? data : read(draft.text, form);
      if (!formsFor(bytes).includes(next)) throw new Error("The data is binary and cannot be shown as text.");
      if (draft !== undefined) redraft({ ...draft, form: next }, show(bytes, next));
      setForm(next);
    });
  const tidy = draft === undefined ? undefined : tidied(draft.text, form);

  return (
    <section class="panel" aria-label="Data">
      <header>
        <h2>Data</h2>
        <span class="muted">{node.data === null ? "none" : sizeText(data.length)}</span>
        {node.unpacked !== undefined && <span class="tag">gzip</span>}
        <FormChoice form={form} data={data} onChoose={choose} />
        <span class="spacer" />
        {draft === undefined ? (
          visitor.value.isWritable && (
            <button
              type="button"
              aria-keyshortcuts="e"
              onClick={() => setDraft({ form, text: shown, from: node, round: 0 })}
            >
              Edit
            </button>
          )
        ) : (
          <>
            {tidy !== undefined && tidy !== draft.text && (
              <button type="button" class="subtle" onClick={() => redraft(draft, tidy)}>
                Reformat
              </button>
            )}
            <button type="button" class="subtle" aria-pressed={compares} onClick={() => setCompares(!compares)}>
              Compare
            </button>
            <button type="button" onClick={() => setDraft(undefined)}>
              Cancel
            </button>
            <button
              type="button"
              class="primary"
              disabled={problem !== undefined || isStale}
              onClick={() => void save()}
            >
              Save
            </button>
          </>
        )}
      </header>
      {isStale && <Conflict node={node} draft={draft} onDraft={setDraft} onCompare={() => setCompares(true)} />}
      {problem !== undefined && (
        <p class="problem" role="status">
          {problem}
        </p>
      )}
      <Cover isEmpty={data.length === 0} isSecret={isSecret(node.path)} isOpen={draft !== undefined}>
        <TextArea
          name={[node.path, form, draft?.round ?? node.etag, compares].join(" ")}
          text={draft?.text ?? shown}
          form={form}
          isOpen={draft !== undefined}
          compareWith={compares && draft !== undefined ? shown : undefined}
          onChange={(text) => draft !== undefined && setDraft({ ...draft, text })}
          onSave={() => void save()}
        />
      </Cover>
    </section>
  );
}

interface CoverProps {
  readonly isEmpty: boolean;
  readonly isSecret: boolean;
  readonly isOpen: boolean;
  readonly children: VNode;
}

/** Renders the editor, unless the data is empty or is a secret that the user has not revealed. */
function Cover({ isEmpty, isSecret, isOpen, children }: CoverProps) {
  const [isLifted, setLifted] = useState(!isSecret);
  if (isEmpty && !isOpen) return null;
  if (isOpen || isLifted) return children;
  return (
    <button type="button" onClick={() => setLifted(true)}>
      Show the secret
    </button>
  );
}

interface FormChoiceProps {
  readonly form: Form;
  readonly data: Uint8Array;
  readonly onChoose: (form: Form) => void;
}

function FormChoice({ form, data, onChoose }: FormChoiceProps) {
  return (
    <select aria-label="Format" value={form} onChange={({ currentTarget }) => onChoose(currentTarget.value as Form)}>
      {formsFor(data).map((each) => (
        <option key={each} value={each}>
          {formNames[each]}
        </option>
      ))}
    </select>
  );
}

interface ConflictProps {
  readonly node: Node;
  readonly draft: Draft;
  readonly onDraft: (draft: Draft | undefined) => void;
  readonly onCompare: () => void;
}

function Conflict({ node, draft, onDraft, onCompare }: ConflictProps) {
  return (
    <p class="conflict" role="alert">
      <span>Another client changed this node while you were editing.</span>
      <button type="button" onClick={onCompare}>
        Compare
      </button>
      <button type="button" onClick={() => onDraft(undefined)}>
        Discard my changes
      </button>
      <button type="button" onClick={() => onDraft({ ...draft, from: node })}>
        Keep my changes
      </button>
    </p>
  );
}
