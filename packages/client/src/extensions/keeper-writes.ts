/** The operations that use the `keeper-writes` extension: ClickHouse Keeper's ops 501 to 503, alone and in a multi. */
import { ProtocolError, type Reader } from "@vivarium/core/jute";
import {
  CreateMode,
  ExtendedOp,
  Feature,
  isCreateMode,
  isSequential,
  isTtl,
  type MultiOp,
  MultiResponse,
  type MultiResult,
  OpCode,
  resultsOfParts,
} from "@vivarium/core/protocol";
import { operations } from "../operations.ts";
import type { Operation, Request } from "../request.ts";

/** The highest node limit of a recursive delete, which leaves only the server's own limit. */
export const NO_NODE_LIMIT = -1;

const feature = Feature.keeperWrites;
const ignoreBody = (): undefined => undefined;

/** The fallback is a create, whose NODEEXISTS the caller must ignore. */
function createIfAbsent(create: Operation): Operation {
  const fallback = { ...create, name: "createIfAbsent", decode: ignoreBody };
  return { ...fallback, code: ExtendedOp.createIfNotExists, feature, fallback };
}

export const keeperOperations = {
  createIfAbsent: createIfAbsent(operations.create),
  createContainerIfAbsent: createIfAbsent(operations.createContainer),
  /** Gives whether the node exists. The caller must also expect NODEEXISTS, and NONODE from the fallback. */
  checkAbsent: {
    code: ExtendedOp.checkNotExists,
    name: "checkAbsent",
    writes: false,
    feature,
    encode: operations.delete.encode,
    decode: (): boolean => false,
    fallback: { ...operations.exists, name: "checkAbsent", decode: (): boolean => true },
  },
  deleteSubtree: { ...operations.delete, code: ExtendedOp.removeRecursive, name: "deleteSubtree", feature },
} as const satisfies Record<string, Operation>;

const extendedMulti: Operation = { ...operations.multi, feature, decodeOutcome: readLoggedResults };

/** Returns the operation that sends this transaction. It needs the extension only if one of its parts does. */
export function multiOperationOf(ops: readonly MultiOp[]): Operation {
  return ops.some(isExtendedPart) ? extendedMulti : operations.multi;
}

function isExtendedPart({ type }: MultiOp): boolean {
  return type >= ExtendedOp.checkNotExists && type <= ExtendedOp.removeRecursive;
}

/**
 * Converts an outcome that was resolved after a connection loss into the response that was lost. The outcome has one
 * result for each operation in the log, because the server that reports it may never have seen the request.
 */
function readLoggedResults(reader: Reader, request: Request): MultiResult[] {
  const ops = request.detail as MultiOp[];
  const results = resultsOfParts(
    ops.map(({ type }) => type),
    MultiResponse.read(reader),
  );
  if (results === undefined) throw new ProtocolError("the logged results do not match the transaction's operations");
  return results.map((result, index) => {
    const op = ops[index] as MultiOp;
    return result.type !== OpCode.error && isExtendedPart(op)
      ? ({ type: op.type, path: op.path } as MultiResult)
      : result;
  });
}

export function createIfAbsentOperationOf(mode: CreateMode): Operation {
  return mode === CreateMode.CONTAINER ? keeperOperations.createContainerIfAbsent : keeperOperations.createIfAbsent;
}

/** Returns a message if `createIfAbsent` does not allow this mode. */
export function createIfAbsentProblem(mode: CreateMode): string | undefined {
  if (isCreateMode(mode) && !isSequential(mode) && !isTtl(mode)) return undefined;
  return `mode is ${mode}; expected CreateMode.PERSISTENT, EPHEMERAL or CONTAINER. Use create for the other modes`;
}
