import { utf8Read } from "@vivarium/core/jute";
import { OpCode, type Txn } from "@vivarium/core/protocol";

/** The text of the membership that a transaction proposes; null for all others. */
export function proposedMembership({ body }: Txn): string | null {
  if (body.type !== OpCode.reconfig || body.data === null) return null;
  return utf8Read(body.data, 0, body.data.length);
}
