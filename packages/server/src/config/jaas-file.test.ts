import assert from "node:assert/strict";
import { test } from "node:test";
import { JaasSyntaxError, parseJaas } from "./jaas-file.ts";

const plain = (text: string) =>
  parseJaas(text).map(({ name, line, modules }) => ({
    name,
    line,
    modules: modules.map(({ options, ...module }) => ({ ...module, options: Object.fromEntries(options) })),
  }));

test("parses a file in the style of Apache's documentation", () => {
  const text = `/* users
   of this server */
Server {
       org.apache.zookeeper.server.auth.DigestLoginModule required
       user_super="admin-secret"   // and others
       user_bob="b\\"o{b};";
};
Client{com.sun.security.auth.module.Krb5LoginModule REQUIRED useKeyTab=true keyTab="/etc/zk.keytab"
  principal="zk/a.example.com@EXAMPLE.COM";};`;
  assert.deepEqual(plain(text), [
    {
      name: "Server",
      line: 3,
      modules: [
        {
          className: "org.apache.zookeeper.server.auth.DigestLoginModule",
          options: { user_super: "admin-secret", user_bob: 'b"o{b};' },
          line: 4,
        },
      ],
    },
    {
      name: "Client",
      line: 8,
      modules: [
        {
          className: "com.sun.security.auth.module.Krb5LoginModule",
          options: { useKeyTab: "true", keyTab: "/etc/zk.keytab", principal: "zk/a.example.com@EXAMPLE.COM" },
          line: 8,
        },
      ],
    },
  ]);
  assert.deepEqual(plain(" // nothing\n"), []);
});

test("a syntax error gives the line and the fix, and reveals no secret", () => {
  const cases: [text: string, line: number, message: RegExp, hint: RegExp][] = [
    ["Server", 1, /expected \{ after Server/, /Write \{/],
    ["Server {\n  M required a=secret\n}", 2, /expected an option of M, or the ;/, /name="value"/],
    ["Server {\n  M required a=secret;\n}", 3, /expected ; after the \} of Server/, /Write ; there/],
    ["Server {\n  M a=secret;\n};", 2, /missing control flag after M/, /required, requisite/],
    ["Server {\n  M required a secret;\n};", 2, /expected = after the name of an option/, /Write =/],
    ["Server {\n  M required a=;\n};", 2, /expected a value after =/, /name="value"/],
    ['Server {\n  M required a="secret;\n};', 2, /unterminated quote or comment/, /missing "/],
    ["/* secret", 1, /unterminated quote or comment/, /\*\//],
    ["Server { };\n\nServer { };", 3, /duplicate section Server/, /Keep one/],
    ["};", 1, /the name of a section/, /Server \{/],
  ];
  for (const [text, line, message, hint] of cases) {
    assert.throws(
      () => parseJaas(text),
      (error) => {
        assert.ok(error instanceof JaasSyntaxError);
        assert.match(error.message, message);
        assert.match(error.hint, hint);
        assert.doesNotMatch(error.message + error.hint, /secret/);
        assert.equal(error.line, line, text);
        return true;
      },
    );
  }
});
