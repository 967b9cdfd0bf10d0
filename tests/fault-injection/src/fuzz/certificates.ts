/** Keys and certificates of room tls, for a server with a secureClientPort and for who speaks to it. */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

const path = (name: string) =>
  fileURLToPath(new URL(`../../../../packages/server/src/tls/testdata/${name}.pem`, import.meta.url));

/** Settings of the server. */
export const stores = {
  "ssl.keyStore.location": path("server"),
  "ssl.trustStore.location": path("ca"),
} as const;

/** What `owner`, a file of theirs, needs to connect. */
export function certificates(owner: string) {
  const own = readFileSync(path(owner));
  return { key: own, cert: own, ca: readFileSync(path("ca")) };
}
