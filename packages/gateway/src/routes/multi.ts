import { BadArgumentsError, type CreateResult, type Stat, type Transaction, type ZooKeeper } from "@vivarium/client";
import { ADVICE, adviceFor } from "@vivarium/core/base";
import { z } from "zod";
import { dataOf, dataShape, StatSchema, statJson } from "../node-json.ts";
import { NODE_PATH } from "../node-url.ts";
import { Problem, problemOf } from "../problem.ts";
import { jsonReply } from "../reply.ts";
import { route, sessionHeader } from "../route.ts";
import { stoppingEarly } from "../validation.ts";
import { aclOf, Entries } from "./acls.ts";
import { kind, modeOf, ttlMs } from "./node-modes.ts";

/** The largest znode version, which is a signed 32-bit integer. */
const MAX_VERSION = 2 ** 31 - 1;
const path = z.string().meta({ pattern: NODE_PATH.belowRoot });
const version = z.int().min(0).max(MAX_VERSION).optional().describe("The version that the node must have.");
const MAX_OPERATIONS = 10_000;

const Operation = z.discriminatedUnion("op", [
  z.strictObject({
    op: z.literal("create"),
    path,
    kind,
    ttlMs,
    ...dataShape,
    sequential: z.boolean().default(false).describe("Append a sequence number to the name."),
    acl: Entries.optional(),
  }),
  z.strictObject({ op: z.literal("set"), path, version, ...dataShape }),
  z.strictObject({ op: z.literal("delete"), path, version }),
  z.strictObject({ op: z.literal("check"), path, version }),
]);

type Operation = z.output<typeof Operation>;

export const MultiResponse = z.object({
  results: z.array(z.object({ path: z.string(), stat: StatSchema.optional() })).describe("One result per operation."),
});

const run = route({
  operationId: "multi",
  method: "POST",
  address: "/v1/multi",
  hasEncodedData: true,
  summary: "Apply several operations atomically",
  body: z.strictObject({ operations: stoppingEarly(z.array(Operation).min(1).max(MAX_OPERATIONS)) }),
  headers: sessionHeader,
  responses: {
    200: {
      doc: "All operations were applied. On failure none is applied, and `index` identifies the failed one.",
      schema: MultiResponse,
    },
  },
  async run({ zk, session, body: { operations } }) {
    const results = await commit(zk, operations, session !== undefined).catch((error) => {
      if (isTooLarge(error))
        throw new Problem(413, adviceFor("rest", error.message), { members: { code: "BADARGUMENTS" } });
      throw withOperationResults(error, operations);
    });
    return jsonReply({ results: results.map((result, index) => resultJson(result, operations[index]?.path ?? "")) });
  },
});

async function commit(zk: ZooKeeper, operations: readonly Operation[], inSession: boolean): Promise<unknown[]> {
  const transaction: Transaction<unknown[]> = zk.multi();
  for (const operation of operations) add(transaction, operation, inSession);
  try {
    return await transaction.commit();
  } catch (error) {
    // The largest znodes fit into a request only without the framing of a multi.
    const only = operations.length === 1 && isTooLarge(error) ? operations[0] : undefined;
    if (only?.op === "create") return [await zk.create(only.path, dataOf(only), createOptionsOf(only, inSession))];
    if (only?.op === "set") return [await zk.setData(only.path, dataOf(only), { version: only.version ?? -1 })];
    throw error;
  }
}

/** Whether the client refused to send a request because of its size. */
const isTooLarge = (error: unknown): error is BadArgumentsError =>
  error instanceof BadArgumentsError && error.message.includes(ADVICE.requestLimit.client);

/**
 * Adds a result code per operation to a failure. As in ZooKeeper, earlier operations get OK and later ones
 * RUNTIMEINCONSISTENCY.
 */
function withOperationResults(error: unknown, operations: readonly { readonly path: string }[]): unknown {
  const problem = problemOf(error);
  const members = problem?.extras.members ?? {};
  const { index, code } = members;
  if (problem === undefined || typeof index !== "number") return error;
  const results = operations.map(({ path }, nth) => {
    return { path, code: nth === index ? code : nth < index ? "OK" : "RUNTIMEINCONSISTENCY" };
  });
  return new Problem(problem.status, problem.message, { members: { ...members, results } });
}

function createOptionsOf({ kind, ttlMs, sequential, acl }: Extract<Operation, { op: "create" }>, inSession: boolean) {
  return { ...modeOf(kind, { ttlMs, isSequential: sequential, inSession }), ...(acl && { acl: aclOf(acl) }) };
}

function add(transaction: Transaction<unknown[]>, operation: Operation, inSession: boolean): void {
  const { op } = operation;
  if (op === "create") {
    transaction.create(operation.path, dataOf(operation), createOptionsOf(operation, inSession));
    return;
  }
  const versionOption = operation.version === undefined ? {} : { version: operation.version };
  if (op === "set") transaction.setData(operation.path, dataOf(operation), versionOption);
  else if (op === "delete") transaction.delete(operation.path, versionOption);
  else transaction.check(operation.path, versionOption);
}

function resultJson(result: unknown, requestedPath: string) {
  if (result === undefined) return { path: requestedPath };
  const { path: created = requestedPath, stat } =
    "stat" in (result as object) ? (result as CreateResult) : { stat: result as Stat };
  return { path: created, stat: statJson(stat) };
}

/** The route for atomic multi-operation transactions. */
export const multiRoutes = [run];
