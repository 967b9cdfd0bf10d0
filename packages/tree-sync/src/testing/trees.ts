/** Builds sources and live trees from the syntax of tree files. */
import assert from "node:assert/strict";
import { UsageError } from "@vivarium/core/base";
import type { Change, Source } from "../changes.ts";
import { aclEntryText, type Entry } from "../entry.ts";
import { entriesOf } from "../tree-file.ts";

/** The content of a tree file. */
export type Tree = Record<string, unknown>;

/** The entry that marks a temporary ACL. Other releases must recognize it, so it must not change. */
export const MARKER = "ip:0.0.0.0/32:";

export const sourceOf = (tree: Tree, ancestors: Tree = {}): Source => ({
  entries: entriesOf(tree, "tree"),
  ancestors: entriesOf(ancestors, "ancestors"),
});

export const aclText = ({ acl }: Pick<Entry, "acl">): string => acl?.map(aclEntryText).join(",") ?? "";

/** Formats a change, such as "create /app" or "sequence /app 5". */
export const changeText = (change: Change): string =>
  `${change.what} ${change.path}${change.what === "sequence" ? ` ${change.sequence}` : ""}`;

/** Checks that an error is meant for the user, and has this message. */
export const refusal = (message: RegExp) => (error: Error) => {
  assert.ok(error instanceof UsageError, error.stack);
  assert.match(error.message, message);
  return true;
};
