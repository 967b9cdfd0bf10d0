/** Signing in with a browser. The console needs it; other programs send `Authorization`. */
import type { ZooKeeper } from "@vivarium/client";
import { z } from "zod";
import { Problem } from "../problem.ts";
import { jsonAnswer } from "../reply.ts";
import { route } from "../route.ts";

const address = "/v1/sign-in";
const Visitor = z.object({
  user: z.string().nullable().describe("null: nobody has signed in, and the ACLs of `world` and `ip` decide."),
  mayChange: z.boolean().describe("Whether the console may change nodes."),
  isConnected: z.boolean().describe("false: the gateway reaches no server at the moment."),
  certificate: z.string().nullable().describe("Whose certificate the browser has shown."),
  ensembles: z.array(z.object({ name: z.string(), url: z.string().nullable().describe("null: this one.") })),
});

/** For which a session that is on its way counts as one. */
const PATIENCE_MS = 1500;
const NEVER_KEPT = { "cache-control": "no-store" };

const who = route({
  method: "GET",
  address,
  summary: "Who has signed in with this browser",
  answers: { 200: { doc: "What the console shows, and whether it may change anything.", schema: Visitor } },
  async run({ zk, signIns, cookies, console, caller }) {
    const isConnected = await zk.connected({ timeoutMs: PATIENCE_MS }).then(
      () => true,
      () => zk.state === "authFailed",
    );
    // A token has run out.
    if (zk.state === "authFailed") signIns.close(cookies);
    const user = signIns.find(cookies)?.user ?? null;
    const certificate = caller.security?.certificate?.subject ?? null;
    const { mayChange = false, ensembles = [] } = console ?? {};
    return jsonAnswer({ user, certificate, isConnected, mayChange, ensembles }, 200, NEVER_KEPT);
  },
});

const signIn = route({
  method: "POST",
  address,
  isSafe: true,
  summary: "Signs in: what this browser asks for is asked with this identity",
  body: z.union([
    z.strictObject({
      user: z
        .string()
        .min(1)
        .max(1000)
        .regex(/^[^:]*$/, "has no colon"),
      password: z.string().max(1000),
    }),
    z.strictObject({ token: z.string().min(1).max(16_000) }),
  ]),
  answers: { 204: { doc: "A cookie that no script can read stands for it. ZooKeeper's ACLs judge what it is worth." } },
  async run({ signIns, body, accounts, caller, exchange }) {
    const authorization =
      "token" in body
        ? `Bearer ${body.token}`
        : `Basic ${Buffer.from(`${body.user}:${body.password}`).toString("base64")}`;
    const user = "token" in body ? await bearerOf(accounts.of(authorization, caller).zk) : body.user;
    const cookie = signIns.open(exchange.client, { user, authorization }, caller.isSecure);
    return { status: 204, headers: { "set-cookie": cookie, ...NEVER_KEPT } };
  },
});

/** Only the server knows whom a token names, and whether it is good. */
async function bearerOf(zk: ZooKeeper): Promise<string> {
  const user = (await zk.whoAmI()).find(({ authScheme }) => authScheme === "token")?.user;
  if (typeof user === "string") return user;
  throw new Problem(401, "This token names nobody: it may have expired. Get a new one.");
}

const signOut = route({
  method: "DELETE",
  address,
  isSafe: true,
  summary: "Signs out",
  answers: { 204: { doc: "Forgotten, here and by the browser." } },
  async run({ signIns, cookies }) {
    return { status: 204, headers: { "set-cookie": signIns.close(cookies), ...NEVER_KEPT } };
  },
});

export const signInRoutes = [who, signIn, signOut];
