import { hostProblem } from "@vivarium/client/internal";
import { UsageError } from "../command-line.ts";

/**
 * Validates the URL of an admin server and returns it. The message omits the URL, which can contain a password.
 * @throws UsageError
 */
export function readAdminUrl(url: string): string {
  const expected = "expected the URL of an admin server, such as http://zk1:8080";
  // `new URL` would already have turned `http://8080` into an IP address.
  const authority = /^https?:\/\/([^/\\?#]+)/.exec(url)?.[1];
  // An `@` after the authority means that a delimiter in the password has ended it early.
  if (authority === undefined || !URL.canParse(url) || url.lastIndexOf("@") > url.indexOf(authority) + authority.length)
    throw new UsageError(`${expected}.`);
  const [host = ""] = authority.slice(authority.lastIndexOf("@") + 1).split(":");
  const problem = hostProblem(host);
  if (problem !== undefined) throw new UsageError(`${expected}: ${problem}.`);
  return url;
}
