import { syntaxTree } from "@codemirror/language";
import { type Diagnostic, linter, lintGutter } from "@codemirror/lint";

const MAX_MARKS = 20;

/** A linter for any language: it marks the error nodes of the syntax tree. */
export const syntaxErrorLinter = [
  lintGutter(),
  linter((view) => {
    const diagnostics: Diagnostic[] = [];
    syntaxTree(view.state).iterate({
      enter({ type, from, to }) {
        if (type.isError && diagnostics.length < MAX_MARKS) {
          diagnostics.push({ from, to, severity: "error", message: "Syntax error." });
        }
      },
    });
    return diagnostics;
  }),
];
