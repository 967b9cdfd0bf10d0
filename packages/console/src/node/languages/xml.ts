import { xml } from "@codemirror/lang-xml";
import { syntaxErrorLinter } from "./syntax-errors.ts";

export const language = [xml(), syntaxErrorLinter];
