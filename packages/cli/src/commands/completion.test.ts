import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { needsPosix } from "@vivarium/test-support";
import { cliCommand } from "../testing/cli-command.ts";
import { FakeTerminal } from "../testing/fake-terminal.ts";

async function scriptFor(shell: string): Promise<string> {
  const terminal = new FakeTerminal();
  assert.equal(await cliCommand("completion")({ args: [shell], terminal }), 0);
  return terminal.printed;
}

test("the bash script completes commands, options and choices", needsPosix("bash"), async () => {
  const script = `${await scriptFor("bash")}
COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _vivarium; echo "\${COMPREPLY[*]}"`;
  for (const [typed, expected] of [
    ["re", "restart repair recover restore"],
    ["log d", "dump diff"],
    ["log grep --ig", "--ignore-case"],
    ["member --server zk1:2181 mo", "move-leader"],
    ["member list --se", "--server"],
    ["server --log-format ", "text json"],
    ["backup --to ", ""],
    ["completion z", "zsh"],
  ] as const) {
    const printed = execFileSync("bash", ["-c", script, "bash", "vivarium", ...typed.split(" ")], { encoding: "utf8" });
    assert.equal(printed.trim(), expected, typed);
  }
});

test("the zsh and fish scripts register completions", async () => {
  assert.match(await scriptFor("zsh"), /bashcompinit.*complete -o default -F _vivarium vivarium/s);
  assert.match(await scriptFor("fish"), /'__vivarium_is vivarium server' -l log-format -x -a 'text json'/);
});
