import { useEffect, useMemo, useState } from "preact/hooks";
import { formatSize } from "../components/format.ts";
import { attempt } from "../components/notices.tsx";
import { SecretGuard } from "../components/secret-guard.tsx";
import { type Node, nameOf } from "../gateway/nodes.ts";
import { hasErrorCode } from "../gateway/request.ts";
import { onIdentityEnd, signInStatus } from "../gateway/sign-in.ts";
import {
  detectFormat,
  type Format,
  findSyntaxError,
  formatNames,
  formatsFor,
  fromText,
  isBinary,
  prettyPrint,
  toText,
} from "./data-formats.ts";
import type { Failure } from "./payload.ts";
import { whyUnchangeable } from "./save-data.ts";
import { TextArea } from "./text-area.tsx";
import { type DataDraft, storedText, useDataDraft } from "./use-data-draft.ts";
import type { ShownNode } from "./use-node.ts";

const FORMAT_KEY = "vivarium.form ";

// The keys name znodes, which the next user may not be allowed to list.
onIdentityEnd(() => {
  for (const key of Object.keys(localStorage)) if (key.startsWith(FORMAT_KEY)) localStorage.removeItem(key);
});

/** Returns the format last chosen for this znode if it can still represent the data, otherwise the detected format. */
function useFormat(path: string, data: Uint8Array): [Format, (format: Format) => void, chosen: string | null] {
  const key = FORMAT_KEY + path;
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
function useSyntaxError(text: string | undefined, format: Format): string | undefined {
  const [problem, setProblem] = useState<string>();
  useEffect(() => {
    let isLatest = true;
    void findSyntaxError(text ?? "", text === undefined ? "text" : format).then(
      (syntaxError) => isLatest && setProblem(syntaxError),
    );
    return () => {
      isLatest = false;
    };
  }, [text, format]);
  return problem;
}

interface DataPanelProps {
  /** The znode as it was last read. */
  readonly node: ShownNode;
  /** Why the znode can no longer be read. The panel then shows only its draft. */
  readonly error: Error | undefined;
  readonly reload: () => Promise<void>;
}

/**
 * Shows and edits the data of a znode. Saving is conditional on the version that the user last saw. After a concurrent
 * change, the panel offers a diff, which follows further changes.
 */
export function DataPanel({ node, error, reload }: DataPanelProps) {
  const { bytes: data, envelopes } = node.payload;
  const [preferredFormat, setFormat, chosenFormat] = useFormat(node.path, data);
  const editing = useDataDraft(node, reload);
  const { draft } = editing;
  const [wantsDiff, setWantsDiff] = useState(false);
  // Incremented when the text is replaced programmatically, which recreates the editor.
  const [revision, setRevision] = useState(0);
  const format = draft?.value.format ?? preferredFormat;
  const text = draft?.value.text;
  const savedText = useMemo(() => storedText(node, format), [data, format]);
  // Only the view is pretty-printed. Editing starts from the stored text, so saving keeps its whitespace.
  const shownText = useMemo(() => prettyPrint(savedText, format) ?? savedText, [savedText, format]);
  const problem = useSyntaxError(text, format);
  // Text can resemble a format by chance, so a detected format only warns.
  const isStrict = format === chosenFormat || isBinary(format);
  const { isWritable } = signInStatus.value;
  const isReadable = error === undefined;
  const obstacle = isReadable ? whyUnchangeable(node) : keptDraftNote(error);
  const failure = envelopes.find((envelope) => envelope.failure)?.failure;
  const showsDiff = wantsDiff && isReadable && draft !== undefined;

  const start = () => {
    setWantsDiff(false);
    editing.start(format);
  };
  const save = async () => {
    if (obstacle === undefined && (editing.isStale || (await editing.save(isStrict)))) setWantsDiff(true);
  };
  const replaceText = (next: string, nextFormat: Format) => {
    editing.change({ text: next, format: nextFormat });
    setRevision(revision + 1);
  };
  const choose = (next: Format) =>
    attempt(async () => {
      const bytes = text === undefined ? data : fromText(text, format);
      if (!formatsFor(bytes).includes(next))
        throw new Error(`The data cannot be shown as ${isBinary(next) ? `a ${formatNames[next]}` : "text"}.`);
      if (text !== undefined) replaceText(toText(bytes, next), next);
      setFormat(next);
    });
  const formatted = text === undefined ? undefined : prettyPrint(text, format);

  return (
    <section class="panel" aria-label="Data">
      <header>
        <h2>Data</h2>
        {isReadable && <span class="muted">{node.data === null ? "none" : formatSize(data.length)}</span>}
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
            <button type="button" aria-keyshortcuts="e" onClick={start}>
              Edit
            </button>
          )
        ) : (
          <>
            {formatted !== undefined && formatted !== text && (
              <button type="button" class="subtle" onClick={() => replaceText(formatted, format)}>
                Reformat
              </button>
            )}
            <button
              type="button"
              class="subtle"
              disabled={!isReadable}
              aria-pressed={showsDiff}
              onClick={() => setWantsDiff(!showsDiff)}
            >
              Compare
            </button>
            <button type="button" disabled={draft.isSaving} onClick={editing.discard}>
              Cancel
            </button>
            <button
              type="button"
              class="primary"
              disabled={
                (isStrict && problem !== undefined) || editing.isStale || draft.isSaving || obstacle !== undefined
              }
              aria-busy={draft.isSaving}
              onClick={() => void save()}
            >
              Save
            </button>
          </>
        )}
      </header>
      {isWritable && obstacle !== undefined && <p class={draft === undefined ? "hint" : "conflict"}>{obstacle}</p>}
      {isReadable && editing.isStale && <Conflict node={node} editing={editing} onCompare={() => setWantsDiff(true)} />}
      {editing.isInDoubt && !editing.isStale && obstacle === undefined && (
        <p class="conflict" role="status">
          It is not known whether the data was saved. Your changes are kept, and it is safe to save again.
        </p>
      )}
      {problem !== undefined && (
        <p class={isStrict ? "problem" : "conflict"} role="status">
          {isStrict ? problem : `This is not valid ${formatNames[format]}, but you can save it as it is. ${problem}`}
        </p>
      )}
      {(draft !== undefined || data.length > 0 || failure !== undefined) && (
        <SecretGuard path={node.path} isOpen={draft !== undefined}>
          {isReadable && failure !== undefined && <FailureDetails {...failure} />}
          <TextArea
            name={[format, draft === undefined ? `${node.stat.mzxid} ${node.stat.mtime}` : revision].join(" ")}
            text={text ?? shownText}
            format={format}
            isEditable={draft !== undefined}
            compareWith={showsDiff ? savedText : undefined}
            onChange={(next) => editing.change({ text: next, format })}
            onSave={() => void save()}
          />
        </SecretGuard>
      )}
    </section>
  );
}

function keptDraftNote(error: Error): string {
  const condition = hasErrorCode(error, "NONODE") ? "the node exists again" : "you may read the node again";
  return `Your changes are kept on this page. You can copy them now, or save them when ${condition}.`;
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
      {[...new Set([...formatsFor(data), format])].map((candidate) => (
        <option key={candidate} value={candidate}>
          {formatNames[candidate]}
        </option>
      ))}
    </select>
  );
}

interface ConflictProps {
  readonly node: Node;
  readonly editing: DataDraft;
  readonly onCompare: () => void;
}

function Conflict({ node: { stat }, editing, onCompare }: ConflictProps) {
  const isRecreated = stat.czxid !== editing.draft?.base.node.stat.czxid;
  // The diff shows what the next save overwrites, even if the znode changed just before the click.
  const keep = () => {
    editing.keep();
    onCompare();
  };
  return (
    <p class="conflict" role="alert">
      <span>
        Another client changed this node while you were editing.{" "}
        {isRecreated ? "It was deleted and created again, and" : "It"} is now at version {stat.version}.
      </span>
      <button type="button" onClick={onCompare}>
        Compare
      </button>
      <button type="button" onClick={editing.discard}>
        Discard my changes
      </button>
      <button type="button" onClick={keep}>
        Keep my changes
      </button>
    </p>
  );
}
