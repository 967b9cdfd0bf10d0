import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { startGateway } from "./testing/gateway-fixture.ts";

type Content = Record<string, { schema?: object }>;
interface Operation {
  readonly operationId?: string;
  readonly requestBody?: { content: Content };
  readonly responses: Record<string, { content?: Content; headers?: object }>;
}

/** Returns the gateway's operations by method and address, and the endpoints that its router serves. */
async function describedApi(t: TestContext) {
  const { send, gateway } = await startGateway(t);
  const response = await send("GET", "/v1/openapi.json");
  const { paths } = (await response.json()) as { paths: Record<string, Record<string, Operation>> };
  const operations = Object.entries(paths).flatMap(([address, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({ name: `${method.toUpperCase()} ${address}`, operation })),
  );
  return { operations, endpoints: gateway.endpoints };
}

/** Whether a JSON schema, or a part of it, allows any value. A generator has no type for such a value. */
function hasUntypedPart(schema: object | undefined): boolean {
  if (schema === undefined || !["type", "$ref", "anyOf", "oneOf"].some((key) => key in schema)) return true;
  const { properties = {}, items = [], anyOf = [], oneOf = [] } = schema as Record<string, object[] | undefined>;
  return [Object.values(properties) as object[], items, anyOf, oneOf].flat().some(hasUntypedPart);
}

test("every endpoint is an operation with its own operationId", async (t) => {
  const { operations, endpoints } = await describedApi(t);
  assert.deepEqual(
    operations.map(({ name }) => name.replace("{path}", "*").replace(/\{(\w+)\}/, ":$1")).sort(),
    endpoints.filter((endpoint) => endpoint !== "GET /v1/openapi.json").sort(),
  );
  for (const { name, operation } of operations) assert.match(operation.operationId ?? "", /^[a-z][A-Za-z]+$/, name);
  assert.equal(new Set(operations.map(({ operation }) => operation.operationId)).size, operations.length);
});

test("every request body and response has a complete schema", async (t) => {
  const faults: string[] = [];
  for (const { name, operation } of (await describedApi(t)).operations) {
    for (const [part, described] of Object.entries({ body: operation.requestBody, ...operation.responses })) {
      for (const [type, { schema }] of Object.entries(described?.content ?? {}))
        if (hasUntypedPart(schema)) faults.push(`${name}, ${part}: ${type} has no complete schema`);
    }
    const { 200: ok, 201: created } = operation.responses;
    if (ok !== undefined && ok.content === undefined) faults.push(`${name}: 200 has no content`);
    if (created !== undefined && !("Location" in (created.headers ?? {}))) faults.push(`${name}: 201 has no Location`);
  }
  assert.deepEqual(faults, []);
});
