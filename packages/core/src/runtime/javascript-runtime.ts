/**
 * The only module that detects the JavaScript runtime. Bun and Deno provide the APIs of Node.js and report a Node.js
 * version, but some of those APIs do nothing there, or do something else. See docs/reference/platforms.md.
 */
import process from "node:process";

export interface JavaScriptRuntime {
  readonly name: "Node.js" | "Bun" | "Deno";
  /** Whether its sockets, TLS library and HTTP parser are those of Node.js, and not imitations. */
  readonly isNode: boolean;
  /** Whether `node:v8` reports a real heap limit, and can force a garbage collection. */
  readonly hasV8Heap: boolean;
  /** What the `before` hook of `node:async_hooks` precedes. */
  readonly asyncHooks: "callbacks and promises" | "callbacks" | "nothing";
}

const NODE: JavaScriptRuntime = {
  name: "Node.js",
  isNode: true,
  hasV8Heap: true,
  asyncHooks: "callbacks and promises",
};
const BUN: JavaScriptRuntime = { name: "Bun", isNode: false, hasV8Heap: false, asyncHooks: "nothing" };
const DENO: JavaScriptRuntime = { name: "Deno", isNode: false, hasV8Heap: true, asyncHooks: "callbacks" };

/** The runtime of this process. */
export const javaScriptRuntime = "bun" in process.versions ? BUN : "deno" in process.versions ? DENO : NODE;
