import type { ComponentChildren } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { formatSize } from "../components/format.ts";
import { attempt, notify } from "../components/notices.tsx";
import { type Node, nameOf } from "../gateway/nodes.ts";
import { hasErrorCode } from "../gateway/request.ts";
import { signInStatus } from "../gateway/sign-in.ts";
import { useNavigationGuard } from "../navigation-guard.ts";
import {
  detectFormat,
  type Format,
  findSyntaxError,
  formatNames,
  formatsFor,
  fromText,
  isBinary,
  isSecret,
  prettyPrint,
  toText,
} from "./data-formats.ts";
import { type Failure, wrapPayload } from "./payload.ts";
import { saveData, whyUnchangeable } from "./save-data.ts";
import { TextArea } from "./text-area.tsx";
import type { ShownNode } from "./use-node.ts";

interface Draft {
  readonly text: string;
  readonly format: Format;
  /** The znode as it was when editing began. */
  readonly from: Node;
  /** Incremented when the text is replaced programmatically, which recreates the editor. */
  readonly revision: number;
}

/** Returns the format last chosen for this znode if it can still represent the data, otherwise the detected format. */
function useFormat(path: string, data: Uint8Array): [Format, (format: Format) => void, chosen: string | null] {
  const key = `vivarium.form ${path}`;
  const [savedFormat, setSavedFormat] = useState(() => localStorage.getItem(key));
  const format = useMemo(
    () => formatsFor(data).find((candidate) => candidate === savedFormat) ?? detectFormat(data, nameOf(path)),
    [savedFormat, data],
  );
  const choose = (next: Format) => {
    localStorage.setItem(key, next);
    setSavedFormat(next);
  };
  return [format, choose, savedFormat];
}

/** Validates a draft asynchronously and returns its syntax error, if any. */
function useSyntaxError(draft: Draft | undefined): string | undefined {
  const [problem, setProblem] = useState<string>();
  useEffect(() => {
    let isLatest = true;
    void findSyntaxError(draft?.text ?? "", draft?.format ?? "text").then(
      (syntaxError) => isLatest && setProblem(syntaxError),
    );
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
  const { bytes: data, envelopes } = node.payload;
  const [preferredFormat, setFormat, chosenFormat] = useFormat(node.path, data);
  const [draft, setDraft] = useState<Draft>();
  const [showsDiff, setShowsDiff] = useState(false);
  const [isSaving, setSaving] = useState(false);
  const format = draft?.format ?? preferredFormat;
  const savedText = useMemo(() => toText(data, format), [data, format]);
  // Only the view is pretty-printed. Editing starts from the stored text, so saving keeps its whitespace.
  const shownText = useMemo(() => prettyPrint(savedText, format) ?? savedText, [savedText, format]);
  const isStale = draft !== undefined && draft.from.stat.mzxid !== node.stat.mzxid;
  const problem = useSyntaxError(draft);
  // Text can resemble a format by chance, so a detected format only warns.
  const isStrict = format === chosenFormat || isBinary(format);
  useNavigationGuard("edit", draft !== undefined && draft.text !== savedText);
  const { isWritable } = signInStatus.value;
  const obstacle = whyUnchangeable(node);
  const failure = envelopes.find((envelope) => envelope.failure)?.failure;

  const save = async () => {
    if (draft === undefined || (isStrict && (await findSyntaxError(draft.text, format)) !== undefined)) return;
    setSaving(true);
    try {
      const bytes = fromText(draft.text, format);
      await saveData(draft.from, await wrapPayload({ bytes, envelopes }));
      setDraft(undefined);
      setShowsDiff(false);
      notify("Saved.");
    } catch (error) {
      if (hasErrorCode(error, "BADVERSION")) setShowsDiff(true);
      else notify((error as Error).message, true);
    }
    setSaving(false);
    onSaved();
  };
  const replaceDraftText = (old: Draft, text: string) => setDraft({ ...old, text, revision: old.revision + 1 });
  const choose = (next: Format) =>
    attempt(async () => {
      const bytes = draft === undefined ? data : fromText(draft.text, format);
      if (!formatsFor(bytes).includes(next))
        throw new Error(`The data cannot be shown as ${isBinary(next) ? `a ${formatNames[next]}` : "text"}.`);
      if (draft !== undefined) replaceDraftText({ ...draft, format: next }, toText(bytes, next));
      setFormat(next);
    });
  const formatted = draft === undefined ? undefined : prettyPrint(draft.text, format);

  return (
    <section class="panel" aria-label="Data">
      <header>
        <h2>Data</h2>
        <span class="muted">{node.data === null ? "none" : formatSize(data.length)}</span>
        {envelopes.map(({ name }, nth) => (
          <span key={nth} class="tag">
            {name}
          </span>
        ))}
        <FormatSelector format={format} data={data} onChoose={choose} />
        <span class="spacer" />
        {draft === undefined ? (
          isWritable &&
          obstacle === undefined && (
            <button
              type="button"
              aria-keyshortcuts="e"
              onClick={() => setDraft({ format, text: savedText, from: node, revision: 0 })}
            >
              Edit
            </button>
          )
        ) : (
          <>
            {formatted !== undefined && formatted !== draft.text && (
              <button type="button" class="subtle" onClick={() => replaceDraftText(draft, formatted)}>
                Reformat
              </button>
            )}
            <button type="button" class="subtle" aria-pressed={showsDiff} onClick={() => setShowsDiff(!showsDiff)}>
              Compare
            </button>
            <button type="button" disabled={isSaving} onClick={() => setDraft(undefined)}>
              Cancel
            </button>
            <button
              type="button"
              class="primary"
              disabled={(isStrict && problem !== undefined) || isStale || isSaving}
              onClick={() => void save()}
            >
              Save
            </button>
          </>
        )}
      </header>
      {isWritable && obstacle !== undefined && <p class="hint">{obstacle}</p>}
      {isStale && <Conflict node={node} draft={draft} onDraft={setDraft} onCompare={() => setShowsDiff(true)} />}
      {problem !== undefined && (
        <p class={isStrict ? "problem" : "conflict"} role="status">
          {isStrict ? problem : `This is not valid ${formatNames[format]}, but you can save it as it is. ${problem}`}
        </p>
      )}
      <SecretGuard
        isEmpty={data.length === 0 && failure === undefined}
        isSecret={isSecret(node.path)}
        isOpen={draft !== undefined}
      >
        {failure !== undefined && <FailureDetails {...failure} />}
        <TextArea
          name={[node.path, format, draft?.revision ?? node.stat.mzxid, showsDiff].join(" ")}
          text={draft?.text ?? shownText}
          format={format}
          isEditable={draft !== undefined}
          compareWith={showsDiff && draft !== undefined ? savedText : undefined}
          onChange={(text) => draft !== undefined && setDraft({ ...draft, text })}
          onSave={() => void save()}
        />
      </SecretGuard>
    </section>
  );
}

function FailureDetails({ id, attempts, error, cause, stack }: Failure) {
  const rows = Object.entries({
    "Last error": error,
    Cause: cause,
    "Failed attempts": attempts,
    "Item ID": id,
    Stack: stack && <pre class="stack">{stack}</pre>,
  });
  return (
    <dl class="details failure">
      {rows.map(
        ([term, value]) =>
          value !== undefined && (
            <div key={term}>
              <dt>{term}</dt>
              <dd>{value}</dd>
            </div>
          ),
      )}
    </dl>
  );
}

interface SecretGuardProps {
  readonly isEmpty: boolean;
  readonly isSecret: boolean;
  readonly isOpen: boolean;
  readonly children: ComponentChildren;
}

/** Renders the editor, unless the data is empty or is a secret that the user has not revealed. */
function SecretGuard({ isEmpty, isSecret, isOpen, children }: SecretGuardProps) {
  const [isRevealed, setRevealed] = useState(!isSecret);
  if (isEmpty && !isOpen) return null;
  if (isOpen || isRevealed) return children;
  return (
    <button type="button" onClick={() => setRevealed(true)}>
      Show the secret
    </button>
  );
}

interface FormatSelectorProps {
  readonly format: Format;
  readonly data: Uint8Array;
  readonly onChoose: (format: Format) => void;
}

function FormatSelector({ format, data, onChoose }: FormatSelectorProps) {
  return (
    <select
      aria-label="Format"
      value={format}
      onChange={({ currentTarget }) => onChoose(currentTarget.value as Format)}
    >
      {formatsFor(data).map((candidate) => (
        <option key={candidate} value={candidate}>
          {formatNames[candidate]}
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
