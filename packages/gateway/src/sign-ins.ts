import { randomBytes } from "node:crypto";
import { FairPool, type MemoryAccount, type MemoryAccounts } from "@vivarium/core/runtime";
import { parse, serialize } from "hono/utils/cookie";
import { Problem } from "./problem.ts";

/** A sign-in expires after this long without a request. */
const IDLE_MS = 12 * 3_600_000;
/** After this long without a request, a sign-in can be evicted for a new one from the same address. */
const STALE_MS = 15 * 60_000;
/** Estimated memory of one sign-in, excluding its credentials. */
const SIGN_IN_BYTES = 512;

interface SignIn {
  readonly secret: string;
  readonly user: string;
  readonly authorization: string;
  readonly account: MemoryAccount;
  usedMs: number;
  /** Whether any request has presented its cookie. */
  isUsed: boolean;
}

/**
 * Tracks browser sign-ins. The browser holds an HttpOnly, SameSite=Strict cookie with a random secret, and the
 * credentials stay in the gateway's memory.
 */
export class SignIns {
  readonly #limit: number;
  readonly #pool = new FairPool<SignIn>();
  readonly #now: () => number;
  readonly #budget: MemoryAccounts;
  /** The sign-ins, keyed by the secret in their cookie. */
  readonly #signInsBySecret = new Map<string, SignIn>();
  /**
   * The name of the cookie. Cookies are not isolated by port, so `setPort` adds the port to the name to separate
   * gateways on one host.
   */
  #cookie = "vivarium";

  constructor(limit: number, now: () => number, budget: MemoryAccounts) {
    this.#limit = limit;
    this.#budget = budget;
    this.#now = now;
  }

  setPort(port: number): void {
    this.#cookie = `vivarium-${port}`;
  }

  /**
   * Signs a user in.
   * @returns the value of the `Set-Cookie` header
   * @throws Problem 503 if too many users are signed in
   */
  open(client: string, { user, authorization }: Pick<SignIn, "user" | "authorization">, isSecure: boolean): string {
    if (this.#pool.size >= this.#limit) this.#evictFor(client);
    const secret = randomBytes(32).toString("base64url");
    const account = this.#budget.open({ kind: "gateway", owner: client, shed: () => this.#forget(signIn) });
    const signIn: SignIn = { secret, user, authorization, account, usedMs: this.#now(), isUsed: false };
    this.#signInsBySecret.set(secret, signIn);
    this.#pool.add(signIn, client);
    if (!account.charge(SIGN_IN_BYTES + 2 * user.length + authorization.length)) throw tooManySignIns();
    return this.#cookieOf(secret, IDLE_MS / 1000, isSecure);
  }

  /**
   * Prefers to evict the newest unused sign-in, so a flood of sign-ins mostly evicts its own entries. Earlier users
   * stay signed in even if they share the attacker's address, as they do behind a proxy that is not in
   * `gateway.trustedProxies`.
   */
  #evictFor(client: string): void {
    const nowMs = this.#now();
    const expendable = (signIns: readonly SignIn[]) =>
      signIns.findLast(({ isUsed }) => !isUsed) ?? signIns.find(({ usedMs }) => nowMs - usedMs > STALE_MS);
    const victim = this.#pool.evictFor(client, {
      isIdle: ({ usedMs }) => nowMs - usedMs > IDLE_MS,
      surplus: (signIns) => expendable(signIns) ?? signIns[0],
      own: expendable,
    });
    if (victim === undefined) throw tooManySignIns();
    this.#forget(victim);
  }

  #forget(signIn: SignIn): void {
    this.#signInsBySecret.delete(signIn.secret);
    this.#pool.delete(signIn);
    signIn.account.close();
  }

  /**
   * Returns the sign-in that the cookies identify, and extends it. Returns undefined if there is none or it has
   * expired.
   */
  find(cookies: string | undefined): Pick<SignIn, "user" | "authorization"> | undefined {
    if (cookies === undefined) return undefined;
    const secret = this.#secretIn(cookies);
    const signIn = this.#signInsBySecret.get(secret);
    if (signIn === undefined) return undefined;
    const nowMs = this.#now();
    if (nowMs - signIn.usedMs > IDLE_MS) {
      this.#forget(signIn);
      return undefined;
    }
    signIn.usedMs = nowMs;
    signIn.isUsed = true;
    this.#pool.touch(signIn);
    return signIn;
  }

  /** Signs out. Returns the `Set-Cookie` value that deletes the cookie. */
  close(cookies: string | undefined): string {
    const signIn = this.#signInsBySecret.get(this.#secretIn(cookies));
    if (signIn !== undefined) this.#forget(signIn);
    return this.#cookieOf("", 0, false);
  }

  #secretIn(cookies: string | undefined): string {
    return parse(cookies ?? "", this.#cookie)[this.#cookie] ?? "";
  }

  #cookieOf(value: string, maxAge: number, secure: boolean): string {
    // Without a path, the browser uses the directory of /v1/sign-in, including a proxy's prefix (RFC 6265, 5.1.4). Other
    // applications and gateways behind that proxy then neither receive nor replace the cookie.
    return serialize(this.#cookie, value, { httpOnly: true, sameSite: "Strict", maxAge, secure });
  }
}

function tooManySignIns(): Problem {
  const detail = "Too many users are signed in. Try again later.";
  return new Problem(503, detail, { headers: { "retry-after": "60" } });
}
