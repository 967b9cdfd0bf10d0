// A minimal HTTP server that shows the upper bound for Node.js. Every GET returns the same bytes from memory, and every
// PUT is broadcast to all event subscribers.
// Usage: node bare-http.mjs PORT SIZE_BYTES
import { createServer } from "node:http";
import process from "node:process";

const [port, sizeBytes] = process.argv.slice(2).map(Number);
const body = Buffer.alloc(sizeBytes, "x");
const headers = { "content-type": "application/octet-stream", "content-length": sizeBytes };
const readers = [];

createServer((request, response) => {
  if (request.url === "/v1/events/events") {
    readers.push(request.socket);
    request.socket.write('"ready"');
    return;
  }
  if (request.method === "PUT") request.on("data", broadcast);
  response.writeHead(200, headers).end(body);
}).listen(port, "127.0.0.1");

function broadcast(bytes) {
  for (const reader of readers) reader.write(bytes);
}
