/** The OpenAPI 3.1 document of a list of routes. */
import { z } from "zod";
import { NODE_PATH } from "./node-address.ts";
import type { Answer, AnyRoute } from "./route.ts";

const NODE_PARAMETER = {
  name: "path",
  in: "path",
  required: true,
  schema: { type: "string", pattern: NODE_PATH.withoutSlash },
  description: "A znode's path without its first slash. Slashes may be written as they are.",
};
/** What stands in braces in an address. */
const PARTS: Readonly<Record<string, string>> = { id: "^[0-9a-f-]{36}$", session: "^0x[0-9a-f]{1,16}$" };
const PROBLEM = { $ref: "#/components/schemas/Problem" };

/** RFC 9457, and what ZooKeeper says beside it. */
const Problem = z.looseObject({
  title: z.string(),
  status: z.int(),
  detail: z.string().describe("What is wrong, and what to do."),
  code: z.string().optional().describe("ZooKeeper's error code, such as NONODE."),
  path: z.string().optional(),
  index: z.int().optional().describe("The operation of a multi that was refused."),
  results: z
    .array(z.object({ path: z.string(), code: z.string() }))
    .optional()
    .describe("Of each operation of a multi that was refused."),
  mayHaveHappened: z.boolean().optional().describe("true: no answer came, and the change may have been made."),
});

export function openApiDocument(routes: readonly AnyRoute[]): object {
  const paths: Record<string, Record<string, object>> = {};
  for (const route of routes) {
    const address = route.ofNode === true ? `${route.address}/{path}` : route.address;
    paths[address] = { ...paths[address], [route.method.toLowerCase()]: operationOf(route) };
  }
  return {
    openapi: "3.1.0",
    info: { title: "ZooKeeper over HTTP", version: "1" },
    paths,
    components: {
      schemas: { Problem: schemaOf(Problem) },
      securitySchemes: {
        digest: { type: "http", scheme: "basic", description: "ZooKeeper's scheme digest." },
        token: { type: "http", scheme: "bearer", description: "ZooKeeper's scheme token." },
      },
    },
    security: [{}, { digest: [] }, { token: [] }],
  };
}

function operationOf({ summary, ofNode, address, query, headers = {}, body, answers }: AnyRoute): object {
  const named = address.matchAll(/\{(\w+)\}/g);
  const inAddress = [...named].map(([, name = ""]) => ({
    name,
    in: "path",
    required: true,
    schema: { type: "string", pattern: PARTS[name] },
  }));
  const inHeaders = Object.entries(headers).map(([name, { doc, pattern, required = false }]) => ({
    name,
    in: "header",
    required,
    description: doc,
    schema: { type: "string", ...(pattern === undefined ? {} : { pattern }) },
  }));
  return {
    summary,
    parameters: [...(ofNode === true ? [NODE_PARAMETER] : []), ...inAddress, ...parametersOf(query), ...inHeaders],
    ...(body === undefined ? {} : { requestBody: { required: body !== "bytes", content: bodyOf(body) } }),
    responses: {
      ...Object.fromEntries(Object.entries(answers).map(([status, answer]) => [status, responseOf(answer)])),
      default: { description: "Refused.", content: { "application/problem+json": { schema: PROBLEM } } },
    },
  };
}

function parametersOf(query: z.ZodType | undefined): object[] {
  if (query === undefined) return [];
  const { properties = {} } = schemaOf(query) as { properties?: Record<string, { description?: string }> };
  return Object.entries(properties).map(([name, { description, ...schema }]) => ({
    name,
    in: "query",
    schema,
    ...(description === undefined ? {} : { description }),
  }));
}

function bodyOf(body: z.ZodType | "bytes"): object {
  if (body === "bytes") return { "application/octet-stream": {} };
  return { "application/json": { schema: schemaOf(body) } };
}

function responseOf({ doc, schema, contentType }: Answer): object {
  if (schema !== undefined) return { description: doc, content: { "application/json": { schema: schemaOf(schema) } } };
  return { description: doc, ...(contentType === undefined ? {} : { content: { [contentType]: {} } }) };
}

/** What a client sends, where that differs from what we make of it. */
function schemaOf(schema: z.ZodType): object {
  const { $schema: _, ...rest } = z.toJSONSchema(schema, { io: "input", unrepresentable: "any" });
  return rest;
}
