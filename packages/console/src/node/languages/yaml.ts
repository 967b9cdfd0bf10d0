import { yaml } from "@codemirror/lang-yaml";
import { syntaxErrorLinter } from "./unexpected.ts";

export const language = [yaml(), syntaxErrorLinter];
