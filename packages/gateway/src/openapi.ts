import { z } from "zod";
import { NODE_PATH } from "./node-url.ts";
import type { AnyRoute, ResponseDoc } from "./route.ts";

const NODE_PARAMETER = {
  name: "path",
  in: "path",
  required: true,
  schema: { type: "string", pattern: NODE_PATH.withoutSlash },
  description: "The znode path without its leading slash. Slashes may be encoded or not. The root's path is empty.",
};
/** Patterns of the path parameters, by name. */
const PATH_PARAMETER_PATTERNS: Readonly<Record<string, string>> = {
  id: "^[0-9a-f-]{36}$",
  session: "^0x[0-9a-f]{1,16}$",
};
const PROBLEM = { $ref: "#/components/schemas/Problem" };
/** OpenAPI 3.1 lets raw bytes go without a schema, but generators then omit the body or the whole operation. */
const BYTES = { "application/octet-stream": { schema: { type: "string", format: "binary" } } };

/** Problem details (RFC 9457), extended with ZooKeeper's error information. */
const Problem = z.looseObject({
  title: z.string(),
  status: z.int(),
  detail: z.string().describe("What failed, and how to fix it."),
  code: z.string().optional().describe("ZooKeeper's error code, such as NONODE."),
  path: z.string().optional(),
  index: z.int().optional().describe("The index of the operation that made a multi fail."),
  results: z
    .array(z.object({ path: z.string(), code: z.string() }))
    .optional()
    .describe("The result of each operation of a failed multi."),
  mayHaveHappened: z
    .boolean()
    .optional()
    .describe("True if the server did not respond, so the change may have been applied."),
});

/** Generates the OpenAPI 3.1 document for a list of routes. */
export function openApiDocument(routes: readonly AnyRoute[]): object {
  const paths: Record<string, Record<string, object>> = {};
  for (const route of routes) {
    const address = route.takesNodePath === true ? `${route.address}/{path}` : route.address;
    paths[address] = { ...paths[address], [route.method.toLowerCase()]: operationOf(route) };
  }
  return {
    openapi: "3.1.0",
    info: { title: "ZooKeeper over HTTP", version: "1" },
    paths,
    components: {
      schemas: { Problem: schemaOf(Problem) },
      securitySchemes: {
        digest: {
          type: "http",
          scheme: "basic",
          description: "A user name and password for ZooKeeper's digest scheme.",
        },
        token: { type: "http", scheme: "bearer", description: "A token for the token scheme." },
      },
    },
    security: [{}, { digest: [] }, { token: [] }],
  };
}

function operationOf(route: AnyRoute): object {
  const { operationId, summary, takesNodePath, address, query, headers = {}, body, responses } = route;
  const named = address.matchAll(/\{(\w+)\}/g);
  const inPath = [...named].map(([, name = ""]) => ({
    name,
    in: "path",
    required: true,
    schema: { type: "string", pattern: PATH_PARAMETER_PATTERNS[name] },
  }));
  const inHeaders = Object.entries(headers).map(([name, { doc, pattern, required = false }]) => ({
    name,
    in: "header",
    required,
    description: doc,
    schema: { type: "string", ...(pattern === undefined ? {} : { pattern }) },
  }));
  return {
    operationId,
    summary,
    parameters: [...(takesNodePath === true ? [NODE_PARAMETER] : []), ...inPath, ...parametersOf(query), ...inHeaders],
    ...(body === undefined ? {} : { requestBody: { required: body !== "bytes", content: bodyOf(body) } }),
    responses: {
      ...Object.fromEntries(Object.entries(responses).map(([status, response]) => [status, responseOf(response)])),
      default: { description: "An error.", content: { "application/problem+json": { schema: PROBLEM } } },
    },
  };
}

function parametersOf(query: z.ZodType | undefined): object[] {
  if (query === undefined) return [];
  const { properties = {} } = schemaOf(query) as { properties?: Record<string, { description?: string }> };
  const missing = query.safeParse({}).error?.issues.map(({ path }) => path[0]) ?? [];
  return Object.entries(properties).map(([name, { description, ...schema }]) => ({
    name,
    in: "query",
    ...(missing.includes(name) && { required: true }),
    schema,
    ...(description === undefined ? {} : { description }),
  }));
}

function bodyOf(body: z.ZodType | "bytes"): object {
  if (body === "bytes") return BYTES;
  return { "application/json": { schema: schemaOf(body) } };
}

function responseOf({ doc, schema, isBytes, events, headers = {} }: ResponseDoc): object {
  // Some generators use only the first type. They send no Accept header, and cannot read a stream.
  const content = {
    ...(isBytes === true && BYTES),
    ...(schema !== undefined && { "application/json": { schema: schemaOf(schema) } }),
    ...(events !== undefined && { "text/event-stream": { schema: schemaOf(events) } }),
  };
  const described = Object.entries(headers).map(([name, description]) => [
    name,
    { description, schema: { type: "string" } },
  ]);
  return {
    description: doc,
    ...(described.length > 0 && { headers: Object.fromEntries(described) }),
    ...(Object.keys(content).length > 0 && { content }),
  };
}

/** Converts a schema to JSON Schema. It describes the input that a client sends, before defaults and transforms. */
function schemaOf(schema: z.ZodType): object {
  const { $schema: _, ...rest } = z.toJSONSchema(schema, { io: "input", unrepresentable: "any" });
  return rest;
}
