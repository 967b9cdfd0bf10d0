/**
 * The CodeMirror editor. It is loaded lazily because it is larger than the rest of the console. It runs in a shadow
 * root, where it can add its styles without `unsafe-inline` in the Content Security Policy.
 */
import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { bracketMatching, HighlightStyle, syntaxHighlighting } from "@codemirror/language";
import { highlightSelectionMatches, searchKeymap } from "@codemirror/search";
import { Compartment, EditorState, type Extension } from "@codemirror/state";
import { drawSelection, EditorView, highlightActiveLine, keymap, lineNumbers } from "@codemirror/view";
import { tags } from "@lezer/highlight";
import { type Format, hasFixedRows } from "./data-formats.ts";

export interface EditorOptions {
  readonly text: string;
  readonly format: Format;
  /** False for a read-only editor. */
  readonly isEditable: boolean;
  /** If set, the editor shows a diff against this text. */
  readonly compareWith?: string | undefined;
  readonly onChange: (text: string) => void;
  /** Called on Ctrl-S. */
  readonly onSave: () => void;
}

/** Loaders for the syntax support of each format. A grammar is downloaded on first use. */
const languages: Readonly<Partial<Record<Format, () => Promise<Extension>>>> = {
  json: async () => (await import("./languages/json.ts")).language,
  yaml: async () => (await import("./languages/yaml.ts")).language,
  xml: async () => (await import("./languages/xml.ts")).language,
  properties: async () => (await import("./languages/properties.ts")).language,
};

export interface Editor {
  /** Replaces the text of `compareWith`. The cursor and the undo history stay. */
  compare(original: string | undefined): Promise<void>;
  close(): void;
}

async function differencesTo(original: string | undefined): Promise<Extension> {
  if (original === undefined) return [];
  const { unifiedMergeView } = await import("@codemirror/merge");
  return unifiedMergeView({ original, mergeControls: false });
}

const basics: Extension = [
  history(),
  drawSelection(),
  bracketMatching(),
  highlightSelectionMatches(),
  keymap.of([...defaultKeymap, ...historyKeymap, ...searchKeymap]),
];

const highlighting = syntaxHighlighting(
  HighlightStyle.define([
    { tag: [tags.propertyName, tags.attributeName, tags.definition(tags.propertyName)], color: "var(--code-name)" },
    { tag: [tags.string, tags.attributeValue, tags.quote], color: "var(--code-text)" },
    { tag: [tags.number, tags.bool, tags.null, tags.atom], color: "var(--code-value)" },
    { tag: [tags.comment, tags.meta, tags.processingInstruction], color: "var(--muted)" },
    { tag: [tags.tagName, tags.keyword], color: "var(--code-tag)" },
  ]),
);

const theme = EditorView.theme({
  "&": { color: "var(--text)", backgroundColor: "transparent", fontSize: "13px", maxHeight: "60vh" },
  "&.cm-focused": { outline: "none" },
  ".cm-scroller": { fontFamily: "var(--mono)", lineHeight: "1.55" },
  ".cm-gutters": { backgroundColor: "var(--panel)", color: "var(--faint)", border: "none" },
  ".cm-activeLine, .cm-activeLineGutter": { backgroundColor: "var(--hover)" },
  ".cm-cursor": { borderLeftColor: "var(--text)" },
  "&.cm-focused > .cm-scroller > .cm-selectionLayer .cm-selectionBackground, .cm-selectionBackground": {
    backgroundColor: "var(--selection)",
  },
  ".cm-panels": { backgroundColor: "var(--panel)", color: "var(--text)", borderColor: "var(--line)" },
  ".cm-tooltip": { backgroundColor: "var(--panel)", border: "1px solid var(--line)", color: "var(--text)" },
  ".cm-changedLine": { backgroundColor: "var(--added)" },
  ".cm-deletedChunk": { backgroundColor: "var(--removed)" },
});

/** A smaller font, with which a row of a hex dump fits the data panel in a window of 1280 pixels. */
const fixedRowsTheme = EditorView.theme({
  ".cm-scroller": { fontSize: "12px" },
  ".cm-content": { paddingLeft: "8px" },
});

/** Mounts an editor in `container`. */
export async function openEditor(container: HTMLElement, options: EditorOptions): Promise<Editor> {
  const { text, format, isEditable, compareWith, onChange, onSave } = options;
  const language = (await languages[format]?.()) ?? [];
  const diff = new Compartment();
  const differences = await differencesTo(compareWith);
  // CodeMirror normalizes line endings. Consistent CRLF endings are restored on output. With mixed endings, each CR
  // stays a character of its line.
  const lineEnd = text.includes("\r\n") && !/\r(?!\n)|(?<!\r)\n/.test(text) ? "\r\n" : "\n";
  const keepsReturns = lineEnd === "\n" && text.includes("\r") ? EditorState.lineSeparator.of("\n") : [];
  const root = container.shadowRoot ?? container.attachShadow({ mode: "open" });
  const save = () => {
    onSave();
    return true;
  };
  const view = new EditorView({
    parent: root,
    root,
    state: EditorState.create({
      doc: text,
      extensions: [
        keymap.of([{ key: "Mod-s", run: save }]),
        basics,
        highlighting,
        theme,
        hasFixedRows(format) ? fixedRowsTheme : EditorView.lineWrapping,
        // Fixed rows need line numbers only to locate a syntax error.
        hasFixedRows(format) && !isEditable ? [] : lineNumbers(),
        language,
        diff.of(differences),
        keepsReturns,
        EditorView.contentAttributes.of({ "aria-label": "Data", tabindex: "0" }),
        EditorView.updateListener.of((update) => {
          if (update.docChanged) onChange(update.state.doc.sliceString(0, undefined, lineEnd));
        }),
        isEditable ? highlightActiveLine() : [EditorState.readOnly.of(true), EditorView.editable.of(false)],
      ],
    }),
  });
  if (isEditable) view.focus();
  let compared = compareWith;
  return {
    async compare(original) {
      if (original === compared) return;
      const isToggled = original === undefined || compared === undefined;
      compared = original;
      const next = await differencesTo(original);
      if (original !== compared) return;
      // The merge view keeps its original text unless it is removed first.
      view.dispatch({ effects: diff.reconfigure([]) });
      view.dispatch({ effects: diff.reconfigure(next) });
      if (isEditable && isToggled) view.focus();
    },
    close: () => view.destroy(),
  };
}
