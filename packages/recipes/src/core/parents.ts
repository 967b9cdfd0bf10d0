/** Creates the parent nodes of recipes. */
import {
  type ACL,
  CreateMode,
  type Data,
  NoAuthError,
  NodeExistsError,
  NoNodeError,
  UnimplementedError,
  type ZooKeeper,
} from "@vivarium/client";
import { type Deadline, NO_TIMEOUT, parentOf, REPORT_QUOTA, retry, SEND_ONCE } from "@vivarium/client/internal";
import { MissingChrootError } from "./errors.ts";

/**
 * The maximum number of times that a missing parent is created. It limits the retries when another client keeps
 * deleting the parent.
 */
export const MAX_PARENT_CREATIONS = 10;

export interface ParentOptions {
  /** Whether to create container nodes, which the server deletes once they are empty. Default: persistent nodes. */
  isContainer?: boolean | undefined;
  /** The recipe's `acl` option. It applies at and below `root`. Ancestors are shared, so they get the client's default. */
  acl?: ACL[] | undefined;
  /** The recipe's path. Default: the parent itself. */
  root?: string | undefined;
  /** The data of the parent, if this client creates it. */
  data?: Data | undefined;
  /** Ends the retries, and the wait of `withParent`. A pending create continues in the background. Default: no limit. */
  deadline?: Deadline | undefined;
}

/** Returns an `acl` option in the form of create options. */
export function aclOption(acl: ACL[] | undefined): { acl?: ACL[] } {
  return acl === undefined ? {} : { acl };
}

/**
 * Runs `write`. If it fails because `parent` is missing, creates the parent and retries.
 * @throws MissingChrootError, NoAuthError, or the error of `write`
 */
export async function withParent<T>(
  zk: ZooKeeper,
  parent: string,
  options: ParentOptions,
  write: () => Promise<T>,
): Promise<T> {
  for (let parentCreations = 0; ; parentCreations++) {
    try {
      return await write();
    } catch (error) {
      if (!(error instanceof NoNodeError) || parentCreations === MAX_PARENT_CREATIONS) throw error;
      const creating = createParent(zk, parent, options);
      await (options.deadline?.wait(creating) ?? creating);
    }
  }
}

/**
 * Creates a node and its missing ancestors, but never the chroot. Another client or the server may have deleted the node
 * again when this resolves, so callers retry a limited number of times.
 * @throws MissingChrootError, NoAuthError
 */
export async function createParent(zk: ZooKeeper, path: string, options: ParentOptions): Promise<void> {
  if (path === "/") return checkChroot(zk);
  const { root = path } = options;
  if (await tryCreate(zk, path, root, options)) return;
  await createParent(zk, parentOf(path), { ...options, root, data: null });
  await tryCreate(zk, path, root, options);
}

/**
 * Checks that the client's chroot exists.
 * @throws MissingChrootError
 */
export async function checkChroot(zk: ZooKeeper): Promise<void> {
  if (zk.chrootPath === "/") return;
  try {
    const stat = await retry(zk, () => zk.exists("/", NO_TIMEOUT));
    if (stat === null) throw new MissingChrootError(zk.chrootPath);
  } catch (error) {
    // Only an existing node has an ACL.
    if (!(error instanceof NoAuthError)) throw error;
  }
}

/** Creates one node unless it exists. Returns false if its parent is missing. */
async function tryCreate(zk: ZooKeeper, path: string, root: string, options: ParentOptions): Promise<boolean> {
  const { isContainer = false, data = null } = options;
  const mode = isContainer ? CreateMode.CONTAINER : CreateMode.PERSISTENT;
  const acl = path.length >= root.length ? options.acl : undefined;
  try {
    const create = () => zk.create(path, data, { mode, ...aclOption(acl), ...SEND_ONCE });
    // The caller's own loop decides whether to wait for a quota.
    await retry(zk, create, { deadline: options.deadline, ...REPORT_QUOTA, onUnknownOutcome: "ignore" });
  } catch (error) {
    // Servers before 3.5.1 have no containers.
    if (isContainer && error instanceof UnimplementedError) {
      return tryCreate(zk, path, root, { ...options, isContainer: false });
    }
    if (error instanceof NoNodeError) return false;
    if (!(error instanceof NodeExistsError)) throw error;
  }
  return true;
}
