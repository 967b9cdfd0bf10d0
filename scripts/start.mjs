// `npm start`: installs, builds, and runs a standalone server on 127.0.0.1:2181 with its data under ./data,
// its admin server on 127.0.0.1:8080, and its console on 127.0.0.1:9998.
// Words after `npm start --` go to `vivarium server`.
import { spawn } from "node:child_process";
import { join } from "node:path";
import process from "node:process";
import { root, setup } from "./setup.mjs";

setup();

// Who only tries it can look at it in a browser too; a zoo.cfg says for itself what it wants.
const words = process.argv.slice(2);
const isTrial = !words.some((word) => word.endsWith(".cfg"));
const settings = [
  "admin.enableServer=true",
  "admin.serverAddress=127.0.0.1",
  "4lw.commands.whitelist=*",
  "gateway.port=9998",
  "gateway.console=write",
];
const trial = isTrial ? settings.flatMap((setting) => ["--set", setting]) : [];

const command = join(root, "packages", "cli", "bin", "vivarium.js");
const server = spawn(process.execPath, [command, "server", ...trial, ...words], { cwd: root, stdio: "inherit" });
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => server.kill(signal));
server.on("exit", (code, signal) => process.exit(code ?? (signal === null ? 1 : 0)));
