/** A server survives an exception in a handshake. These checks keep such a bug from passing the tests unnoticed. */
import process from "node:process";
import { HANDSHAKE_EXCEPTION_MESSAGE, handshakeExceptions } from "@vivarium/core/runtime";

/** Makes this process exit with code 1 if one of its handshakes has thrown, or the log of a server has reported that. */
export function failOnHandshakeExceptions(): void {
  if (!process.listeners("exit").includes(onExit)) process.on("exit", onExit);
}

/** Checks output of a server in another process, as {@link failOnHandshakeExceptions} checks this one. */
export function checkServerOutput(text: string): void {
  if (!text.includes(HANDSHAKE_EXCEPTION_MESSAGE)) return;
  handshakeExceptions.count++;
  process.stderr.write(text);
  failOnHandshakeExceptions();
}

function onExit(): void {
  if (handshakeExceptions.count === 0) return;
  process.stderr.write(`FAILED: a server has logged "${HANDSHAKE_EXCEPTION_MESSAGE}"\n`);
  process.exitCode = 1;
}
