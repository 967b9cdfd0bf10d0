import { xml } from "@codemirror/lang-xml";
import { syntaxErrorLinter } from "./unexpected.ts";

export const language = [xml(), syntaxErrorLinter];
