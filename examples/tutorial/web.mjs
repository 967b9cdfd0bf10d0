import { once } from "node:events";
import { createServer } from "node:http";
import { text as bodyOf } from "node:stream/consumers";
import { CreateMode, NoNodeError, text } from "@vivarium/client";

async function shorten(zk, request, response) {
  const url = URL.parse(await bodyOf(request));
  if (url === null) return response.writeHead(400).end("invalid URL\n");
  const { path } = await zk.create("/links/to-", url.href, { mode: CreateMode.PERSISTENT_SEQUENTIAL });
  response.writeHead(201).end(`/${Number(path.slice(-10))}\n`);
}

async function redirect(zk, request, response) {
  const path = `/links/to-${String(Number(request.url.slice(1))).padStart(10, "0")}`;
  // Another instance may have just created the link through a server that is ahead of this one.
  await zk.sync(path);
  const { data } = await zk.getData(path, { codec: text });
  response.writeHead(302, { location: data }).end(`${data}\n`);
}

export async function serve(zk, port) {
  const server = createServer(async (request, response) => {
    try {
      await (request.method === "POST" ? shorten : redirect)(zk, request, response);
    } catch (error) {
      if (error instanceof NoNodeError) response.writeHead(404).end("no such link\n");
      else response.writeHead(503).end(`${error.message}\n`);
    }
  });
  await once(server.listen(port, "127.0.0.1"), "listening");
}
