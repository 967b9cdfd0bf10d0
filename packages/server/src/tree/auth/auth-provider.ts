/**
 * A scheme of ACLs: how its ids are proven, and which of them an ACL's entry means. `AuthRegistry` asks the providers; what
 * they answer depends on nothing but their input and their settings, so that each server of an ensemble judges alike.
 */
import type { Id } from "@vivarium/core/protocol";

/** What a provider may know about the connection that presents itself. */
export interface AuthContext {
  readonly remoteAddress: string;
  /** That the other end has proven to hold, by TLS. */
  readonly certificate?: CertificateNames | null;
  /** What a node holds, for keys that are kept in the tree; undefined where there is none. */
  dataOf?(path: string): Uint8Array | null | undefined;
}

export interface CertificateNames {
  /** The subject's name as RFC 2253 writes it: "CN=bob,O=Example". */
  readonly subject: string;
  /** Each with its kind: 1 mail address, 2 DNS name, 6 URI, 7 IP address. */
  readonly alternativeNames: readonly { readonly kind: number; readonly name: string }[];
}

/** Identities that are proven, perhaps for less than the life of their connection. */
export interface Proof {
  readonly ids: readonly Id[];
  /** When they end, in milliseconds since 1970; then their connection is closed, unless they are proven anew before. */
  readonly untilMs?: number;
}

/**
 * A way to prove who one is, and the meaning of its ids in ACLs. Anyone may write one. What `matches` says is
 * remembered, so it must say the same whenever it is asked the same. @see AuthenticationProvider, ServerAuthenticationProvider
 */
export interface AuthProvider {
  /** The scheme of its ids, in ACLs and in auth packets. */
  readonly scheme: string;
  /** Whether an id of this scheme was proven by a secret, so that ACLs of the scheme "auth" stand for it. */
  readonly isAuthenticated: boolean;
  /** True: `matches` is equality, so that an id can be looked up in a long ACL. */
  readonly isLiteral?: boolean;
  /** The identities that an auth packet proves; none of them when it proves nothing: undefined. */
  authenticate(auth: Uint8Array, context: AuthContext): Id[] | undefined;
  /**
   * Asked instead by who has it: for proofs that take time, while the client's further requests wait, or that end. What it
   * rejects with is logged, and the client is refused.
   */
  prove?(auth: Uint8Array, context: AuthContext): Promise<Proof | undefined>;
  /**
   * Whether whoever sends this has come to the wrong server: its connection is closed without an answer, so that it tries
   * another one, where AUTHFAILED would end its session. Left out: never.
   */
  turnsAway?(auth: Uint8Array): boolean;
  /** Whether `expression` may stand in an ACL. */
  isValid(expression: string): boolean;
  /** Whether a connection with identity `id` is meant by an ACL's `expression`. */
  matches(id: string, expression: string): boolean;
  /** The name to show to people. */
  userName(id: string): string;
}
