import assert from "node:assert/strict";
import { test } from "node:test";
import { JaasSyntaxError, parseJaas } from "./jaas-file.ts";

const plain = (text: string) =>
  parseJaas(text).map(({ name, line, modules }) => ({
    name,
    line,
    modules: modules.map(({ options, ...module }) => ({ ...module, options: Object.fromEntries(options) })),
  }));

test("a file as Apache's guides have it", () => {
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

test("what cannot be read is named by its line, with what to write, and no secret is told", () => {
  const cases: [text: string, line: number, message: RegExp, hint: RegExp][] = [
    ["Server", 1, /expected \{ behind Server/, /Write \{/],
    ["Server {\n  M required a=secret\n}", 2, /expected an option of M, or the ;/, /name="value"/],
    ["Server {\n  M required a=secret;\n}", 3, /expected ; behind the \} of Server/, /Write ; there/],
    ["Server {\n  M a=secret;\n};", 2, /no flag behind M/, /required, requisite/],
    ["Server {\n  M required a secret;\n};", 2, /expected = behind the name of an option/, /Write =/],
    ["Server {\n  M required a=;\n};", 2, /expected a value behind =/, /name="value"/],
    ['Server {\n  M required a="secret;\n};', 2, /quote or a comment that does not end/, /missing "/],
    ["/* secret", 1, /quote or a comment that does not end/, /\*\//],
    ["Server { };\n\nServer { };", 3, /a second section Server/, /Keep one/],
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
