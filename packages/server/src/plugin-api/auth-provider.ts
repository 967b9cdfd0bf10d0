/** An identity that a client has established. */
export interface AuthId {
  /** The authentication scheme, such as "digest". */
  readonly scheme: string;
  /** The identity within that scheme, which `AuthProvider.matches` compares with ACL entries. */
  readonly id: string;
}

/** Information about the connection that is authenticating. */
export interface AuthContext {
  /** The client's IP address. */
  readonly remoteAddress: string;
  /** The client certificate, verified by TLS. */
  readonly certificate?: CertificateNames | null;
  /** Returns a node's data, for keys stored in the tree; undefined if the node does not exist. */
  dataOf?(path: string): Uint8Array | null | undefined;
}

/** The names in a client certificate. */
export interface CertificateNames {
  /** The subject name in RFC 2253 format, such as "CN=bob,O=Example". */
  readonly subject: string;
  /**
   * Subject alternative names. `kind` is 1 for an email address, 2 for a DNS name, 6 for a URI and 7 for an IP address.
   */
  readonly alternativeNames: readonly { readonly kind: number; readonly name: string }[];
}

/** Authenticated identities, which may expire before their connection closes. */
export interface AuthResult {
  /** The identities to add to the connection. */
  readonly ids: readonly AuthId[];
  /** The expiry time in milliseconds since 1970. The connection is then closed unless it has authenticated again. */
  readonly untilMs?: number;
}

/**
 * An authentication scheme: how clients obtain its IDs, and how ACL entries match them. Applications can implement
 * their own.
 *
 * `matches` must depend only on its arguments and the provider's settings, because its results are cached and all
 * servers of an ensemble must agree.
 *
 * @see AuthenticationProvider, ServerAuthenticationProvider
 */
export interface AuthProvider {
  /** The scheme name used in ACLs and auth packets. */
  readonly scheme: string;
  /** Whether IDs of this scheme are backed by a secret. The ACL scheme "auth" expands only to such IDs. */
  readonly isAuthenticated: boolean;
  /** Returns the identities that an auth packet establishes, or undefined if authentication fails. */
  authenticate(auth: Uint8Array, context: AuthContext): AuthId[] | undefined;
  /**
   * If defined, it is called instead of `authenticate`. Use it for authentication that is asynchronous or expires. The
   * client's later requests wait for the result. A rejection is logged, and authentication fails.
   */
  authenticateAsync?(auth: Uint8Array, context: AuthContext): Promise<AuthResult | undefined>;
  /**
   * Whether this auth packet shows that the client has connected to the wrong server. The connection is then closed
   * without a response, so that the client tries another server; AUTHFAILED would end its session. Default: false.
   */
  shouldDisconnect?(auth: Uint8Array): boolean;
  /** Whether `expression` is a valid ID in an ACL entry. */
  isValid(expression: string): boolean;
  /** Whether the identity `id` matches the `expression` of an ACL entry. */
  matches(id: string, expression: string): boolean;
  /** Returns the user name to display for an ID. */
  userName(id: string): string;
}
