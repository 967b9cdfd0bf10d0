/**
 * Makes node:test attribute a test to the user's file instead of this package. node:test reports the location where
 * `test` was called and has no option to override it. So the call goes through a function compiled with the file name
 * and line of the user's test.
 */
import { compileFunction } from "node:vm";

const BODY = "return call(...args)";
/** The column of the call within `BODY`. */
const CALL_COLUMN = BODY.indexOf("call") + 1;

/** Calls `call(...args)` so that it appears to come from the caller of `entry`, which must be on the stack. */
export function callAsCallerOf<Args extends unknown[], Result>(
  entry: (...given: never[]) => unknown,
  call: (...args: Args) => Result,
  ...args: Args
): Result {
  const site = callerOf(entry);
  const filename = site?.getFileName() ?? site?.getScriptNameOrSourceURL();
  if (site === undefined || typeof filename !== "string") return call(...args);
  const compiled = compileFunction(BODY, ["call", "args"], {
    filename,
    lineOffset: (site.getLineNumber() ?? 1) - 1,
    columnOffset: (site.getColumnNumber() ?? 1) - CALL_COLUMN,
  });
  return compiled(call, args);
}

/** Returns the call site in the running script. The test reporter applies any source map. */
function callerOf(entry: (...args: never[]) => unknown): NodeJS.CallSite | undefined {
  const { prepareStackTrace, stackTraceLimit } = Error;
  let callSite: NodeJS.CallSite | undefined;
  Error.stackTraceLimit = 1;
  Error.prepareStackTrace = (_, [site]) => {
    callSite = site;
    return "";
  };
  const holder: { stack?: string } = {};
  Error.captureStackTrace(holder, entry);
  // Reading `stack` triggers `prepareStackTrace`.
  void holder.stack;
  Error.prepareStackTrace = prepareStackTrace;
  Error.stackTraceLimit = stackTraceLimit;
  return callSite;
}
