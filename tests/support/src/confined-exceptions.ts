/**
 * A server survives an exception in a handshake or a read-only command. These checks keep such a bug from passing the
 * tests unnoticed.
 */
import process from "node:process";
import {
  COMMAND_EXCEPTION_MESSAGE,
  commandExceptions,
  HANDSHAKE_EXCEPTION_MESSAGE,
  handshakeExceptions,
} from "@vivarium/core/runtime";

const COUNTERS = [
  [HANDSHAKE_EXCEPTION_MESSAGE, handshakeExceptions],
  [COMMAND_EXCEPTION_MESSAGE, commandExceptions],
] as const;

/** Makes this process exit with code 1 if it has confined an exception, or the log of a server has reported one. */
export function failOnConfinedExceptions(): void {
  if (!process.listeners("exit").includes(onExit)) process.on("exit", onExit);
}

/** Checks output of a server in another process, as {@link failOnConfinedExceptions} checks this one. */
export function checkServerOutput(text: string): void {
  for (const [message, counter] of COUNTERS) {
    if (!text.includes(message)) continue;
    counter.count++;
    process.stderr.write(text);
    failOnConfinedExceptions();
  }
}

function onExit(): void {
  for (const [message, counter] of COUNTERS) {
    if (counter.count === 0) continue;
    process.stderr.write(`FAILED: a server has logged "${message}"\n`);
    process.exitCode = 1;
  }
}
