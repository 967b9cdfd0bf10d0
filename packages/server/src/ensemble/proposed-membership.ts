import { utf8Read } from "@vivarium/core/jute";
import { OpCode, type Txn } from "@vivarium/core/protocol";

/** Returns the membership text that a reconfig transaction proposes, or null for any other transaction. */
export function proposedMembership({ body }: Txn): string | null {
  if (body.type !== OpCode.reconfig || body.data === null) return null;
  return utf8Read(body.data, 0, body.data.length);
}
