import { connect, type Socket } from "node:net";
import { type ConnectionOptions, connect as connectTls } from "node:tls";

const DEADLINE_MS = 5000;

/** Sends a four-letter word and returns the response. Rejects if the connection fails or times out. */
export function fourLetterWord(port: number, word: string, tls?: ConnectionOptions): Promise<string> {
  return new Promise((resolve, reject) => {
    const send = (): void => void socket.write(word);
    const socket: Socket =
      tls === undefined ? connect(port, "127.0.0.1", send) : connectTls(port, "127.0.0.1", tls, send);
    let text = "";
    socket
      .setEncoding("utf8")
      .setTimeout(DEADLINE_MS, () => socket.destroy(new Error(`${word}: no response within ${DEADLINE_MS} ms`)));
    socket.on("data", (chunk: string) => {
      text += chunk;
    });
    socket.on("error", reject);
    socket.on("close", () => resolve(text));
  });
}

/** Returns the mode that `srvr` reports, such as "leader", or undefined if the server is not serving or not reachable. */
export async function serverMode(port: number): Promise<string | undefined> {
  const text = await fourLetterWord(port, "srvr").catch(() => "");
  return /^Mode: ([\w-]+)/m.exec(text)?.[1];
}
