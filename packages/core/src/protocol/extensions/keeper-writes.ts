/**
 * The records of ClickHouse Keeper's checks and writes (ops 501 to 503), and how their results relate to the multi that
 * is logged for them. Op 501 has the layout of a check request, and op 502 that of a create request. See
 * docs/internals/protocol-extensions.md.
 */
import { type Infer, int, record, ustring } from "../../jute/index.ts";
import { ExtendedOp, OpCode } from "../op-code.ts";

/** Op 503. `limit` is the most nodes to delete. It is unsigned, so -1 is the highest limit. */
export const RemoveRecursiveRequest = record({ path: ustring, limit: int });
export type RemoveRecursiveRequest = Infer<typeof RemoveRecursiveRequest>;

/** The type of the transaction that a successful write of this type becomes. */
export function txnTypeOf(requestType: number): number {
  return requestType === ExtendedOp.extendedWrite ? OpCode.multi : requestType;
}

/**
 * Selects one result for each part of a request from the results of its logged multi. Each part is logged as one
 * operation, except that a recursive delete is logged as any number of deletes and then a check. A failed multi already
 * has one error for each part.
 *
 * @param partTypes the op codes of the request's parts
 * @returns undefined if the results cannot belong to this request
 */
export function resultsOfParts<Result extends { readonly type: number }>(
  partTypes: readonly number[],
  results: readonly Result[],
): Result[] | undefined {
  const selected: Result[] = [];
  let next = 0;
  for (const partType of partTypes) {
    if (partType === ExtendedOp.removeRecursive) while (results[next]?.type === OpCode.delete) next++;
    const result = results[next++];
    if (result === undefined) return undefined;
    selected.push(result);
  }
  return next === results.length ? selected : undefined;
}
