export const CONTAINER_OWNER = -0x8000000000000000n;
/** Largest TTL in milliseconds: 40 bits. */
export const MAX_TTL_MS = 0xff_ffff_ffff;
const TTL_TAG = 0xffn << 56n;

export type NodeKind = "normal" | "ephemeral" | "container" | "ttl";

export interface OwnerRules {
  /**
   * The setting `zookeeper.extendedTypesEnabled`. If it is off, an owner with the TTL type tag is read as a session ID.
   */
  extendedTypes: boolean;
  /**
   * The setting `zookeeper.emulate353TTLNodes`. If it and extended types are on, every negative owner except the
   * container's type tag denotes a TTL node.
   */
  emulate353Ttl: boolean;
}

export function ttlOwner(ttlMs: number): bigint {
  return BigInt.asIntN(64, TTL_TAG | BigInt(ttlMs));
}

/**
 * Derives a node's kind from its stored ephemeral owner: 0 for a persistent node, a session ID for an ephemeral node,
 * and a type tag in the top byte for container and TTL nodes. Clients see only the session ID or 0.
 *
 * @see EphemeralType
 */
export function nodeKind(owner: bigint, rules: OwnerRules): NodeKind {
  if (owner === 0n) return "normal";
  if (owner === CONTAINER_OWNER) return "container";
  if (!rules.extendedTypes) return "ephemeral";
  if (rules.emulate353Ttl && owner < 0n) return "ttl";
  return (BigInt.asUintN(64, owner) & TTL_TAG) === TTL_TAG ? "ttl" : "ephemeral";
}

/** The TTL in milliseconds of an owner whose kind is "ttl". */
export function ownerTtlMs(owner: bigint): number {
  return Number(BigInt.asUintN(64, owner) & BigInt(MAX_TTL_MS));
}
