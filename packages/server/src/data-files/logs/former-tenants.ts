import { OpCode, type Txn, type TxnBody, type Zxid } from "@vivarium/core/protocol";
import { definedTenant, readStoredTenant } from "../../tree/index.ts";

/**
 * Finds out from the log until when a path belonged to a tenant whose definition has been deleted. The nodes of a tenant
 * usually have the open ACL, so their history would otherwise become public with that deletion.
 */
export class FormerTenants {
  /** The changes of the path up to this zxid may be those of a former tenant. */
  throughZxid: Zxid = -1;
  readonly #path: string;
  readonly #hasTenants: boolean;
  /** Whether each tenant that the log has defined contains the path. */
  readonly #containsPath = new Map<string, boolean>();

  /** @param options.hasTenants whether the node /zookeeper/tenants exists now, which outlasts the last tenant */
  constructor(path: string, { hasTenants }: { hasTenants: boolean }) {
    this.#hasTenants = hasTenants;
    this.#path = path;
  }

  record({ header, body }: Txn): void {
    for (const part of body.type === OpCode.multi ? body.txns : [body]) this.#recordOne(part, header.zxid);
  }

  /** Call when transactions up to `zxid` may be missing from the log. */
  missed(zxid: Zxid): void {
    if (this.#hasTenants) this.throughZxid = zxid;
  }

  #recordOne(body: TxnBody, zxid: Zxid): void {
    const name = "path" in body ? definedTenant(body.path) : undefined;
    if (name === undefined) return;
    if ("data" in body) {
      const root = readStoredTenant(name, body.data).tenant?.path;
      this.#containsPath.set(name, root !== undefined && `${this.#path}/`.startsWith(`${root}/`));
    } else if (body.type === OpCode.delete) {
      // A definition that is older than the log may have had any path.
      if (this.#containsPath.get(name) !== false) this.throughZxid = zxid;
      this.#containsPath.delete(name);
    }
  }
}
