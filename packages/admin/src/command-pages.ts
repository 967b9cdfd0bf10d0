/**
 * The admin commands over HTTP, as Apache ZooKeeper 3.9.5 has them: GET /commands/<name>, JSON with the keys `command` and
 * `error`, and 200 for most of what goes wrong, because tools look at `error`. @see Commands, JettyAdminServer
 */
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import type { HttpBindings } from "@hono/node-server";
import { type Id, Perms } from "@vivarium/protocol";
import type { PeerCertificate } from "@vivarium/runtime";
import type { RunningServer, ServerInService } from "@vivarium/server";
import { type Context, Hono } from "hono";
import { allCommands, commandsByName } from "./commands/all-commands.ts";
import { type Answer, type Asked, refused } from "./commands/command.ts";
import { jsonPage } from "./json-page.ts";
import { RateLimit } from "./rate-limit.ts";

type Env = { Bindings: HttpBindings };

const NOT_SERVING = "This ZooKeeper instance is not currently serving requests";

/** @param path under which they are, such as /commands */
export function commandPages(running: RunningServer, path: string, traffic: Asked["traffic"]): Hono<Env> {
  const pages = new Hono<Env>();
  const links = listOfCommands(path);
  const { adminIntervalMs } = running.facts().config;
  const limits = { snapshot: new RateLimit(adminIntervalMs / 1000), restore: new RateLimit(adminIntervalMs) };
  for (const index of [path, `${path}/`]) pages.get(index, (c) => c.html(links));
  pages.on(["GET", "POST"], `${path}/*`, async (c) => {
    const name = decoded(c.req.path.slice(path.length + 1));
    if (name === undefined) return c.text("the address is not well written", 400);
    const { status = 200, headers = {}, data, stream } = await answerOf({ running, limits, traffic }, name, c);
    if (stream !== undefined) return c.body(stream, 200, { "content-type": "application/octet-stream", ...headers });
    const { error = null, ...rest } = data ?? {};
    return jsonPage({ ...rest, command: name, error }, { status, headers });
  });
  pages.all(`${path}/*`, (c) => c.body(null, 405, { allow: "GET, HEAD, POST" }));
  return pages;
}

function decoded(part: string): string | undefined {
  try {
    return decodeURIComponent(part);
  } catch {
    return undefined;
  }
}

function listOfCommands(path: string): string {
  const names = allCommands.map(({ names }) => names[0]).sort();
  return names.map((name) => `<a href="${path}/${name}">${name}</a>\n<br/>\n`).join("");
}

async function answerOf(
  own: Pick<Asked, "running" | "limits" | "traffic">,
  name: string,
  c: Context<Env>,
): Promise<Answer> {
  const command = commandsByName.get(name);
  if (command === undefined) return refused(200, `Unknown command: ${name}`);
  const { method = "GET" } = command;
  if ((c.req.method === "POST") !== (method === "POST")) return refused(405, `${name} is asked by ${method}`);
  const facts = own.running.facts();
  const asked = { ...own, facts, query: new URL(c.req.url).searchParams, body: c.req.raw.body };
  if (command.always) return { data: await command.run(asked) };
  const { server } = facts;
  if (server === null) return refused(200, NOT_SERVING);
  const refusal = command.isGuarded ? await refusalOf(server, name, c) : undefined;
  if (refusal !== undefined) return refusal;
  return "answer" in command ? command.answer(server, asked) : { data: await command.run(server, asked) };
}

/** Who has not all permissions on the root is turned away: `Authorization: <scheme> [<what proves it>]`. */
async function refusalOf(server: ServerInService, name: string, c: Context<Env>): Promise<Answer | undefined> {
  const header = c.req.header("authorization");
  if (header === undefined) return refused(401, "Auth info is missing for the command");
  // An IPv4 client of a port that listens for both.
  const remoteAddress = clientOf(server, c).replace(/^::ffff:(?=\d+\.)/, "");
  const ids = await idsOf(server, header, { remoteAddress, certificate: await certificateOf(c.env.incoming.socket) });
  if (ids === undefined) return refused(401, "Not authenticated");
  const { nodes, acls } = server.tree;
  const acl = acls.get(nodes.aclId(nodes.findPath("/")));
  // They show and change everything, whoever may do what with it.
  if (server.tree.roles !== null && !server.auth.isUnlimited(ids)) return refused(403, "Not authorized");
  const mayAll = ALL.every((permission) => server.auth.checkACL(acl, permission, ids));
  if (!mayAll) return refused(403, "Not authorized");
  server.audit?.commanded(name, ids, remoteAddress);
  return undefined;
}

const ALL = [Perms.READ, Perms.WRITE, Perms.CREATE, Perms.DELETE, Perms.ADMIN];

function clientOf({ config }: ServerInService, c: Context<Env>): string {
  const forwardedFor = config.adminTrustsForwardedFor ? c.req.header("x-forwarded-for") : undefined;
  return forwardedFor?.split(",").at(-1)?.trim() ?? c.env.incoming.socket.remoteAddress ?? "";
}

interface Client {
  readonly remoteAddress: string;
  /** That it has shown, where it was asked for one. */
  readonly certificate: PeerCertificate | null;
}

async function certificateOf(socket: Socket): Promise<PeerCertificate | null> {
  return socket instanceof TLSSocket ? (await import("@vivarium/tls")).certificateOf(socket) : null;
}

async function idsOf(server: ServerInService, header: string, client: Client): Promise<readonly Id[] | undefined> {
  const [scheme = "", proof, ...more] = header.split(" ");
  if (more.length > 0) return undefined;
  // A certificate is proof enough.
  const isProven = proof !== undefined || client.certificate !== null;
  const bytes = isProven ? new TextEncoder().encode(proof) : null;
  const proving = server.auth.prove(scheme, bytes, client)?.catch(() => undefined);
  const ids = proving === undefined ? server.auth.authenticate(scheme, bytes, client) : (await proving)?.ids;
  return ids === undefined || ids.length === 0 ? undefined : ids;
}
