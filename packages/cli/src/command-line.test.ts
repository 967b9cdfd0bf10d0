import assert from "node:assert/strict";
import { test } from "node:test";
import { DEFAULT_EPOCH_INCREMENT, MIN_SNAP_RETAIN_COUNT } from "@vivarium/server/internal/storage";
import type { Command } from "commander";
import { type CommandLine, commandPath, parseCommandLine } from "./command-line.ts";
import { createProgram } from "./definitions/program.ts";
import { explicitAuthFileOption, identityOptions } from "./definitions/shared-options.ts";
import { flagName, identityFlags } from "./shell/index.ts";
import { FakeTerminal } from "./testing/fake-terminal.ts";

const program = () => createProgram({ version: "0", workloads: [], startServer: () => assert.fail() });

function parse(...args: string[]) {
  const terminal = new FakeTerminal();
  return { result: parseCommandLine(program(), args, terminal), terminal };
}

function commandLineOf(...args: string[]): CommandLine {
  const { result, terminal } = parse(...args);
  assert.ok(typeof result !== "number", terminal.errors);
  return result.line;
}

test("options and positional arguments may come in any order", () => {
  const line = commandLineOf(
    "server",
    "--set",
    "a=1",
    "zoo.cfg",
    "--port=5",
    "--set=b==2",
    "--config-check",
    "--",
    "--port",
  );
  assert.deepEqual(line.operands, ["zoo.cfg", "--port"]);
  assert.equal(line.value("port"), "5");
  assert.deepEqual(line.values("set"), ["a=1", "b==2"]);
  assert.ok(line.has("config-check"));
  assert.ok(!line.has("log-level"), "a default value does not count");
});

test("one --set may be followed by several settings", () => {
  const line = commandLineOf("server", "--set", "a=1", "b=2", "zoo.cfg", "--port", "5", "c=3", "--set=d=4", "e=5");
  assert.deepEqual(line.values("set"), ["a=1", "b=2", "d=4", "e=5"]);
  assert.deepEqual(line.operands, ["zoo.cfg", "c=3"]);
});

test("the value of an option may be negative, and that of a setting may be empty", () => {
  assert.equal(commandLineOf("server", "--port", "-2").value("port"), "-2");
  assert.deepEqual(commandLineOf("server", "--set", "a=").values("set"), ["a="]);
});

test("a subcommand refuses the options that only its parent uses", () => {
  assert.equal(parse("backup", "purge", "a", "--keep", "1", "--to", "b").result, 2);
  assert.equal(parse("ensemble", "add", "--servers", "2").result, 2);
});

test("shared options may come before or after a subcommand", () => {
  assert.equal(commandLineOf("member", "-s", "a:1", "list").value("server"), "a:1");
  assert.equal(commandLineOf("member", "add", "--observer", "4=a:1:2;3", "-s", "a:1").value("server"), "a:1");
  assert.equal(commandLineOf("ensemble", "add", "--data-dir", "d").value("data-dir"), "d");
});

test("commands that connect to an ensemble have the same default server", () => {
  for (const args of [["member", "list"], ["acl", "load", "f"], ["doctor"], ["gateway"], ["bench"]]) {
    assert.equal(commandLineOf(...args).value("server"), "127.0.0.1:2181");
  }
});

test("invalid options exit with code 2 and a one-line message", () => {
  const cases: readonly [string[], RegExp][] = [
    [["--prot", "5"], /^vivarium server: unknown option '--prot' \(Did you mean --port\?\)\n$/],
    [["--zzzzzz"], /unknown option '--zzzzzz'\n$/],
    [["-x"], /unknown option '-x'\n$/],
    [["--zzzzzz=it's\nsecret"], /unknown option '--zzzzzz'\n$/],
    [["-Dzookeeper.ssl.keyStore.password=secret"], /unknown option '-D'\n$/],
    [["--port"], /option '--port <port>' argument missing\n$/],
    [["--port", "--help"], /Expected a value, not another option\.\n$/],
    [["--config-check=yes"], /option '--config-check' takes no value/],
  ];
  for (const [args, message] of cases) {
    const { result, terminal } = parse("server", ...args);
    assert.equal(result, 2, args.join(" "));
    assert.match(terminal.errors, message);
  }
});

test("the help of every command has an example and exit codes", () => {
  const all = (command: Command): Command[] => [command, ...command.commands.flatMap(all)];
  for (const command of all(program())) {
    if (["shell", "help", "version"].includes(command.name())) continue;
    const { result, terminal } = parse(...commandPath(command).slice(1), "--help");
    assert.equal(result, 0);
    assert.match(terminal.printed, /^Usage: vivarium .*\nExamples?:\n.*\nExit codes: /s, command.name());
  }
});

test("constants that are duplicated in definitions/ to avoid imports match the originals", () => {
  assert.deepEqual(
    new Set([...identityOptions(), explicitAuthFileOption()].map((option) => option.name())),
    new Set(Object.keys(identityFlags).map((name) => flagName(name))),
  );
  assert.equal(commandLineOf("recover", "zoo.cfg").number("epoch-increment"), DEFAULT_EPOCH_INCREMENT);
  assert.equal(
    commandLineOf("purge", "data", "--keep", `${MIN_SNAP_RETAIN_COUNT}`).number("keep"),
    MIN_SNAP_RETAIN_COUNT,
  );
  assert.equal(parse("purge", "data", "--keep", `${MIN_SNAP_RETAIN_COUNT - 1}`).result, 2);
});
