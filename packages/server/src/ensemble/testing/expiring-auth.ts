/** An authentication provider for `authProvider.X`. Unlike the `token` scheme, it needs no real time to verify anything. */
import type { AuthProvider } from "../../tree/index.ts";

/** A token is the wall time at which it expires. The verification of an empty one never ends. */
export function createAuthProvider(): AuthProvider {
  const scheme = "expiring";
  return {
    scheme,
    isAuthenticated: true,
    authenticate: () => undefined,
    authenticateAsync: (token) =>
      token.length === 0
        ? new Promise(() => {})
        : Promise.resolve({ ids: [{ scheme, id: "app" }], untilMs: Number(Buffer.from(token).toString()) }),
    isValid: () => true,
    matches: (id, expression) => id === expression,
    userName: (id) => id,
  };
}
