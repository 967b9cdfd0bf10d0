/**
 * Decides what a failed line means for the rest of its script. Normally the script continues, as in zkCli. The
 * exceptions are the lines on which later lines rely: those that select the current node, the ensemble or the identity,
 * and those at which zkCli exits.
 */
import { tokenize } from "./tokens.ts";

export type Consequence = "continue" | "forgetNode" | "closeSession" | "forgetServers" | "endScript";

export interface Failure {
  readonly line: string;
  /** The name of the command, after aliases are resolved. */
  readonly name: string | undefined;
  readonly args: readonly string[];
  /** Whether the line is invalid. Otherwise a request failed, or there was no session. */
  readonly isRejected: boolean;
}

/** Splits a line that may be invalid. Like zkCli, it skips a quote that is not closed. */
export function wordsOf(line: string): string[] {
  return tokenize(line).flatMap(({ text, isUnterminated }) => (isUnterminated ? wordsOf(text) : [text]));
}

function hasInvalidVersion(args: readonly string[]): boolean {
  return args.some((arg, at) => {
    const [, attached] = /^--?[sR]*(?:version|v)=?(.*)/s.exec(arg) ?? [];
    const value = attached === "" ? args[at + 1] : attached;
    return value !== undefined && !(/^[-+]?\d+$/.test(value) && Number(value) === (Number(value) | 0));
  });
}

export function afterFailure({ line, name, args, isRejected }: Failure): Consequence {
  const hasOption = (option: RegExp): boolean => args.some((arg) => option.test(arg));
  switch (name) {
    case "cd":
      return "forgetNode";
    case "connect":
      return "forgetServers";
    case "close":
    case "reconnect":
      return "closeSession";
    case "addauth":
      // zkCli keeps its session only if it does not send the credential.
      return isRejected && (args.length === 0 || (hasOption(/^-./) && !args.includes("--")))
        ? "continue"
        : "closeSession";
    case "quit":
      return "endScript";
    case "redo":
      // With any other argument, zkCli exits or repeats a line, which could be a `connect`.
      return /^\s*redo\s+(0|[1-9]\d{0,8})\s*$/.test(line) ? "continue" : "endScript";
    // zkCli exits at an invalid version, at invalid Base64, and at an invalid path in `addWatch`.
    case "set":
    case "setAcl":
    case "delete":
      return isRejected && (hasOption(/^--?s*b/) || hasInvalidVersion(args)) ? "endScript" : "continue";
    case "addWatch":
      return isRejected && args.length > 0 ? "endScript" : "continue";
    default:
      return "continue";
  }
}
