/** Finds out how the servers hash digest passwords. ZooKeeper has no request for that, and Apache's `conf` omits it. */
import { hash } from "node:crypto";
import { acl, NoAuthError, NoNodeError, RequestError, type Transaction, type ZooKeeper } from "@vivarium/client";
import { Perms, parentOf } from "@vivarium/core/protocol";
import { hasSuperuserId } from "./own-identity.ts";

/** The values of `DigestAuthenticationProvider.digestAlg`, by their names in Node.js. */
export const DIGEST_ALGORITHMS = [
  "sha1",
  "sha224",
  "sha256",
  "sha384",
  "sha512",
  "sha3-256",
  "sha3-512",
  "md5",
] as const;
export type DigestAlgorithm = (typeof DIGEST_ALGORITHMS)[number];

/** A session that has authenticated with `login`, which is "user:password". */
export interface DigestSession {
  readonly zk: ZooKeeper;
  readonly login: string;
}

export const digestIdOf = (login: string, algorithm: DigestAlgorithm): string =>
  `${login.slice(0, login.indexOf(":"))}:${hash(algorithm, login, "base64")}`;

/** Returns the algorithm with which the ACL of `path` names this session, if there is exactly one. */
export async function algorithmInAcl({ zk, login }: DigestSession, path: string): Promise<DigestAlgorithm | undefined> {
  try {
    const entries = (await zk.getACL(path)).acl;
    const ids = new Set(entries.map(({ id }) => id.id));
    const found = DIGEST_ALGORITHMS.filter((algorithm) => ids.has(digestIdOf(login, algorithm)));
    // Hashes are visible only with the admin permission. It proves the match unless another entry grants it.
    const isProof = entries.every(({ id, perms }) => id.scheme === "digest" || (perms & Perms.ADMIN) === 0);
    return found.length === 1 && isProof && !(await hasSuperuserId(zk)) ? found[0] : undefined;
  } catch (error) {
    if (error instanceof NoAuthError || error instanceof NoNodeError) return undefined;
    throw error;
  }
}

/**
 * Asks the servers with a multi that always fails, and therefore changes nothing. For each algorithm, it creates a znode
 * that grants access to the hashes of all other algorithms, and checks it. The check that is refused names the algorithm.
 * @returns undefined if the session bypasses ACLs, or may not create a znode in /zookeeper, near `path` or in the root
 */
export async function probeAlgorithm({ zk, login }: DigestSession, path: string): Promise<DigestAlgorithm | undefined> {
  // The first znode omits no hash. If its check is refused, the cause is a role or an algorithm that is not listed.
  const omissions = [undefined, ...DIGEST_ALGORITHMS];
  for (const parent of new Set(["/zookeeper", path, path === "/" ? path : parentOf(path), "/"])) {
    const pathOf = (nth: number) => `${parent === "/" ? "" : parent}/_vivarium-probe-${nth}`;
    const transaction: Transaction<unknown[]> = zk.multi();
    for (const [nth, omitted] of omissions.entries()) {
      const others = DIGEST_ALGORITHMS.filter((algorithm) => algorithm !== omitted);
      const entries = others.map((algorithm) => acl("digest", digestIdOf(login, algorithm), "r"));
      transaction.create(pathOf(nth), null, { acl: entries }).check(pathOf(nth), { version: 0 });
    }
    try {
      await transaction.check(pathOf(0), { version: 1 }).commit();
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      const { index = 0 } = error;
      if (error instanceof NoAuthError && index > 1 && index % 2 === 1) return omissions[(index - 1) / 2];
      // Every check has passed, so the session bypasses ACLs.
      if (index === 2 * omissions.length) return undefined;
    }
  }
  return undefined;
}
