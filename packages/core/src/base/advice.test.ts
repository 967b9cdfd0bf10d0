import assert from "node:assert/strict";
import { test } from "node:test";
import { ADVICE, adviceFor } from "./advice.ts";

test("no other interface repeats an option or method name of the client", () => {
  const message = Object.values(ADVICE)
    .map(({ client }) => client)
    .join("; ");
  const rest = adviceFor("rest", message);
  const texts = [rest, adviceFor("console", rest, "rest"), adviceFor("shell", message), adviceFor("cli", message)];
  for (const text of texts) assert.doesNotMatch(text.replace("setAcl", ""), /[a-z][A-Z]/);
  assert.doesNotMatch(adviceFor("console", rest, "rest"), /\/v1\/|header|parameter/);
  assert.equal(adviceFor("client", message), message);
});
