import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { runInNewContext } from "node:vm";
import { describeFailure } from "./failure-description.ts";

const causedBy = (cause: unknown, message = "outer"): Error => new Error(message, { cause });
const fail = (): never => assert.fail("not readable");
const withThrowing = (property: string): Error => Object.defineProperty(new Error("inner"), property, { get: fail });

function cycle(): Error {
  const inner = new Error("inner");
  inner.cause = causedBy(inner);
  return inner.cause as Error;
}

function revokedProxy(): object {
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  return proxy;
}

const endless = (): Error => Object.defineProperty(new Error("again"), "cause", { get: endless });
const refused = Object.assign(new AggregateError([new Error("IPv6"), new Error("IPv4")]), { code: "ECONNREFUSED" });

for (const [title, error, cause] of [
  ["no cause", new Error("outer"), undefined],
  ["a chain", causedBy(causedBy(new RangeError("root"), "two\nlines")), "Error: two lines\nRangeError: root"],
  ["an AggregateError as its cause", causedBy(refused), "AggregateError: (ECONNREFUSED)\nError: IPv6\nError: IPv4"],
  ["members", new AggregateError([causedBy("root", "first"), 2]), "Error: first\n2\n'root'"],
  ["a cycle", cycle(), "Error: inner"],
  ["an endless chain", endless(), Array(10).fill("Error: again").join("\n")],
  ["an object as its cause", causedBy({ status: 503n }), "{ status: 503n }"],
  ["a cause from another realm", causedBy(runInNewContext("new TypeError('inner')")), "TypeError: inner"],
  ["a DOMException as its cause", causedBy(new DOMException("late", "TimeoutError")), "TimeoutError: late"],
  ["a getter of the cause that throws", withThrowing("cause"), undefined],
  ["a cause whose message throws", causedBy(withThrowing("message")), "a value that cannot be described"],
  ["a cause that cannot be inspected", causedBy({ [inspect.custom]: fail }), "a value that cannot be described"],
  ["a revoked proxy as its cause", causedBy(revokedProxy()), "a value that cannot be described"],
] as const) {
  test(`an error with ${title} is described`, () => assert.equal(describeFailure(error).cause, cause));
}

test("a value that is not an error, or cannot be read, has no stack", () => {
  assert.deepEqual(["no", undefined, withThrowing("stack"), revokedProxy()].map(describeFailure), [
    { error: "'no'" },
    { error: "undefined" },
    { error: "Error: inner" },
    { error: "a value that cannot be described" },
  ]);
});

for (const character of ["x", "\0", "😀"]) {
  test(`long messages of ${JSON.stringify(character)} leave space for the root cause and the frames`, () => {
    const long = character.repeat(100_000);
    const { cause = "", stack = "" } = describeFailure(causedBy(causedBy(new Error("root"), long), long));
    assert.match(cause, /\nError: root$/);
    assert.match(stack, /\n +at causedBy /);
    assert.ok(Buffer.byteLength(JSON.stringify([cause, stack])) <= 3510);
    assert.equal(Buffer.from(cause).toString(), cause);
  });
}
