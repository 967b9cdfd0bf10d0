import { yaml } from "@codemirror/lang-yaml";
import { syntaxErrorLinter } from "./syntax-errors.ts";

export const language = [yaml(), syntaxErrorLinter];
