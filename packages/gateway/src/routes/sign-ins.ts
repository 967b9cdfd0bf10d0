import type { ZooKeeper } from "@vivarium/client";
import { z } from "zod";
import { Problem } from "../problem.ts";
import { jsonReply } from "../reply.ts";
import { route } from "../route.ts";

const address = "/v1/sign-in";
export const SignInStatus = z.object({
  user: z.string().nullable().describe("Null if no user is signed in. Only `world` and `ip` ACL entries then apply."),
  isWritable: z.boolean().describe("Whether the console may change nodes."),
  isConnected: z.boolean().describe("Whether the gateway is connected to a server."),
  certificate: z.string().nullable().describe("The subject of the browser's client certificate."),
  ensembles: z.array(z.object({ name: z.string(), url: z.string().nullable().describe("Null for this ensemble.") })),
});

/** How long to wait for a connecting session before reporting it as disconnected. */
const CONNECT_TIMEOUT_MS = 1500;

const getStatus = route({
  operationId: "getSignIn",
  method: "GET",
  address,
  isStatus: true,
  summary: "Get the sign-in status of this browser",
  responses: { 200: { doc: "The current user and the console's settings.", schema: SignInStatus } },
  async run({ zk, signIns, cookies, console, caller }) {
    const isConnected = await zk.connected({ timeoutMs: CONNECT_TIMEOUT_MS }).then(
      () => true,
      () => zk.state === "authFailed",
    );
    // The token has expired.
    if (zk.state === "authFailed") signIns.close(cookies);
    const user = signIns.find(cookies)?.user ?? null;
    const certificate = caller.security?.certificate?.subject ?? null;
    const { isWritable = false, ensembles = [] } = console ?? {};
    return jsonReply({ user, certificate, isConnected, isWritable, ensembles });
  },
});

const signIn = route({
  operationId: "signIn",
  method: "POST",
  address,
  isSafe: true,
  isStatus: true,
  summary: "Sign in, so that this browser's requests use the given identity",
  body: z.union([
    z.strictObject({
      user: z
        .string()
        .min(1)
        .max(1000)
        .regex(/^[^:]*$/, "must not contain a colon"),
      password: z.string().max(1000),
    }),
    z.strictObject({ token: z.string().min(1).max(16_000) }),
  ]),
  responses: {
    204: {
      doc: "Signed in. ZooKeeper's ACLs determine the permissions of the identity.",
      headers: { "Set-Cookie": "An HttpOnly cookie." },
    },
  },
  async run({ signIns, body, accounts, caller, exchange }) {
    const authorization =
      "token" in body
        ? `Bearer ${body.token}`
        : `Basic ${Buffer.from(`${body.user}:${body.password}`).toString("base64")}`;
    const user = "token" in body ? await tokenUserOf(accounts.of(authorization, caller).zk) : body.user;
    const cookie = signIns.open(exchange.client, { user, authorization }, caller.isSecure);
    return { status: 204, headers: { "set-cookie": cookie } };
  },
});

/** Asks the server to validate the token, and returns its user name. */
async function tokenUserOf(zk: ZooKeeper): Promise<string> {
  const user = (await zk.whoAmI()).find(({ authScheme }) => authScheme === "token")?.user;
  if (typeof user === "string") return user;
  throw new Problem(401, "The token is invalid or has expired. Get a new one.");
}

const signOut = route({
  operationId: "signOut",
  method: "DELETE",
  address,
  isSafe: true,
  summary: "Sign out",
  responses: { 204: { doc: "Signed out.", headers: { "Set-Cookie": "Removes the cookie." } } },
  async run({ signIns, cookies }) {
    return { status: 204, headers: { "set-cookie": signIns.close(cookies) } };
  },
});

/** Cookie-based sign-in for the console. Other clients send `Authorization` instead. */
export const signInRoutes = [getStatus, signIn, signOut];
