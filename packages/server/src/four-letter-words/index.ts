/**
 * Four-letter words: text commands that operators and monitoring tools send to the client port instead of a
 * ConnectRequest. The command takes the place of the first frame's length. The server responds with text and closes the
 * connection.
 *
 * The output matches Apache ZooKeeper's exactly, because tools parse it.
 */

export { answerFourLetterWord, trace } from "./commands.ts";
export { environmentEntries } from "./environment.ts";
export { monitorLines } from "./monitor.ts";
