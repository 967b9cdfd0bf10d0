import { connect } from "node:net";

const DEADLINE_MS = 5000;

/** Sends a four-letter word and returns the response. Rejects if the connection fails or times out. */
export function fourLetterWord(port: number, word: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connect(port, "127.0.0.1", () => socket.write(word));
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
