// Settings for TLS. The same set of keys exists twice: `ssl.` for clients, and `ssl.quorum.` between servers. See
// Apache's X509Util, ClientX509Util, QuorumX509Util and NettyServerCnxnFactory.

import { choice, flag, host, integer, list, pattern, port, strictFlag, text, word } from "./kinds.ts";
import { optional, type ValuesOf, withDefault } from "./setting.ts";

export const tlsPortSettings = {
  secureClientPort: optional("secureClientPort", {
    form: "zoo.cfg",
    kind: port,
    doc: "Port for TLS client connections. It can be used with or instead of clientPort.",
  }),
  secureClientPortAddress: optional("secureClientPortAddress", {
    form: "zoo.cfg",
    kind: host,
    doc: "Address to listen on for TLS client connections. If unset, the server listens on all addresses.",
  }),
  clientPortUnification: withDefault("client.portUnification", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "Accepts both TLS and plaintext connections on clientPort, for migrating clients to TLS.",
  }),
  sslQuorum: withDefault("sslQuorum", {
    form: "zoo.cfg",
    kind: strictFlag,
    default: "false",
    doc: "Uses TLS for connections between servers.",
  }),
  portUnification: withDefault("portUnification", {
    form: "zoo.cfg",
    kind: strictFlag,
    default: "false",
    doc: "Accepts both TLS and plaintext connections on the quorum and election ports, for migrating an ensemble to TLS.",
  }),
  clientCertReload: withDefault("client.certReload", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "Reloads the client TLS files (ssl.*) and the passwords of the JAAS section Server when they change. Existing connections stay open, and new connections use the new files.",
  }),
  sslQuorumReloadCertFiles: withDefault("sslQuorumReloadCertFiles", {
    form: "zoo.cfg",
    kind: strictFlag,
    default: "false",
    doc: "Reloads the quorum TLS files (ssl.quorum.*) and the passwords of the quorum's JAAS sections when they change.",
  }),
  allowUnlistedServers: withDefault("ssl.quorum.allowUnlistedServers", {
    form: "property",
    kind: strictFlag,
    default: "true",
    doc: "Accepts a server whose ID is not in the membership, such as a joining one, if its certificate is for the address it connects from. Requires host name verification.",
    whenToChange: "Set it to false if clients have certificates from the same CA as the servers.",
  }),
  maxHandshakes: withDefault("netty.server.outstandingHandshake.limit", {
    form: "property",
    kind: integer({ min: -1 }),
    default: "-1",
    doc: "Maximum number of concurrent client TLS handshakes. At the limit, new connections wait, and the server closes those whose clients are silent. -1 means 1000, and 0 means no limit. maxClientCnxns also limits the handshakes per address.",
  }),
  fipsMode: withDefault("fips-mode", {
    form: "property",
    kind: flag,
    default: "true",
    doc: "If set to true explicitly, the server refuses to start with DIGEST-MD5 passwords in the JAAS file. It has no other effect.",
  }),
};

/** Settings that map a client certificate to an identity. The `ssl.x509` keys come from forks of Apache ZooKeeper. */
export const certificateIdSettings = {
  sslAuthProvider: withDefault("ssl.authProvider", {
    form: "property",
    kind: word("scheme"),
    default: "x509",
    doc: "Scheme that derives identities from client certificates: x509, or the scheme of an authProvider.X.",
  }),
  x509SuperUser: optional("X509AuthenticationProvider.superUser", {
    form: "property",
    kind: text("name"),
    doc: "The x509 ID of the superuser, who bypasses all ACLs. Example: CN=admin,O=Example.",
  }),
  certIdType: withDefault("ssl.x509.clientCertIdType", {
    form: "property",
    kind: choice<"subject" | "san">({ SDN: "subject", SAN: "san" }),
    default: "SDN",
    doc: "Source of a client's x509 ID: the certificate's subject distinguished name (SDN), or a subject alternative name (SAN).",
    whenToChange: "Set it to SAN if your certificates carry the identity there, as SPIFFE certificates do.",
  }),
  certIdSanMatchType: withDefault("ssl.x509.clientCertIdSanMatchType", {
    form: "property",
    kind: integer({ min: 0, max: 8 }),
    default: "6",
    doc: "Type of subject alternative name to use: 1 (email address), 2 (DNS name), 6 (URI) or 7 (IP address).",
    whenToChange: "Change it if the identity is not a URI.",
  }),
  certIdSanMatchRegex: withDefault("ssl.x509.clientCertIdSanMatchRegex", {
    form: "property",
    kind: pattern,
    default: ".*",
    doc: "Pattern that selects the subject alternative name. Exactly one name must match.",
    whenToChange: "Set it if a certificate has several names of that type.",
  }),
  certIdSanExtractRegex: withDefault("ssl.x509.clientCertIdSanExtractRegex", {
    form: "property",
    kind: pattern,
    default: ".*",
    doc: "Pattern that extracts the ID from the selected subject alternative name.",
    whenToChange: "Set it if ACLs should contain only a part of the name.",
  }),
  certIdSanExtractGroup: withDefault("ssl.x509.clientCertIdSanExtractMatcherGroupIndex", {
    form: "property",
    kind: integer({ min: 0 }),
    default: "0",
    doc: "Capturing group of ssl.x509.clientCertIdSanExtractRegex that contains the ID. 0 means the entire match.",
    whenToChange: "Set it if that pattern captures the ID in a group.",
  }),
};

interface Defaults {
  readonly peers: string;
  /** Who opens connections with these settings. */
  readonly caller: string;
  readonly verifiesClientHosts: "true" | "false";
  readonly reverseDns: "true" | "false";
}

const storeType = choice<"JKS" | "PEM" | "PKCS12" | "BCFKS">({
  JKS: "JKS",
  PEM: "PEM",
  PKCS12: "PKCS12",
  BCFKS: "BCFKS",
});

function storeSettings(prefix: string, store: string, doc: string) {
  const row = <Part extends string>(part: Part) => `${prefix}${store}.${part}` as const;
  return {
    location: optional(row("location"), { form: "property", kind: word("file"), doc }),
    password: optional(row("password"), {
      form: "property",
      kind: text("password"),
      doc: "Password of the store. Prefer passwordPath, which keeps it out of zoo.cfg.",
    }),
    passwordPath: optional(row("passwordPath"), {
      form: "property",
      kind: word("file"),
      doc: "File that contains only the store's password. Takes precedence over the password setting.",
    }),
    type: optional(row("type"), {
      form: "property",
      kind: storeType,
      doc: "Format of the store: PEM, PKCS12 (.p12) or JKS. The format is always detected from the file's contents. A BCFKS store must be converted.",
    }),
  };
}

function keyPathSetting(store: string) {
  return optional(`${store}.keyPath`, {
    form: "property",
    kind: word("file"),
    doc: "PEM file with the private key, if the key store is a PEM file with only the certificates.",
    whenToChange:
      "Set it if the key and the certificates are separate files, such as tls.key and tls.crt of a Kubernetes Secret.",
  });
}

function tlsSettings(prefix: "ssl." | "ssl.quorum.", { peers, caller, verifiesClientHosts, reverseDns }: Defaults) {
  const keyStore = storeSettings(
    prefix,
    "keyStore",
    `Key store with the private key and certificate that this server presents to ${peers}.`,
  );
  const trustStore = storeSettings(
    prefix,
    "trustStore",
    `Trust store with the CA certificates used to verify ${peers}.`,
  );
  const clientKeyStore = storeSettings(
    prefix,
    "client.keyStore",
    `Key store that ${caller} presents when it connects to a server. If unset, ${prefix}keyStore.location is used.`,
  );
  const serverTrustStore = storeSettings(
    prefix,
    "server.trustStore",
    `Trust store that verifies ${peers} when they connect to this server. If it is set, ${prefix}trustStore.location does not admit them.`,
  );
  return {
    keyStore: keyStore.location,
    keyStoreKeyPath: keyPathSetting(`${prefix}keyStore`),
    keyStorePassword: keyStore.password,
    keyStorePasswordPath: keyStore.passwordPath,
    keyStoreType: keyStore.type,
    trustStore: trustStore.location,
    trustStorePassword: trustStore.password,
    trustStorePasswordPath: trustStore.passwordPath,
    trustStoreType: trustStore.type,
    clientKeyStore: clientKeyStore.location,
    clientKeyStoreKeyPath: keyPathSetting(`${prefix}client.keyStore`),
    clientKeyStorePassword: clientKeyStore.password,
    clientKeyStorePasswordPath: clientKeyStore.passwordPath,
    clientKeyStoreType: clientKeyStore.type,
    serverTrustStore: serverTrustStore.location,
    serverTrustStorePassword: serverTrustStore.password,
    serverTrustStorePasswordPath: serverTrustStore.passwordPath,
    serverTrustStoreType: serverTrustStore.type,
    protocol: withDefault(`${prefix}protocol`, {
      form: "property",
      kind: word("protocol"),
      default: "TLSv1.3",
      doc: "Highest TLS version. TLSv1.3 also accepts TLSv1.2.",
    }),
    enabledProtocols: optional(`${prefix}enabledProtocols`, {
      form: "property",
      kind: list,
      doc: "Accepted TLS versions, separated by commas. If unset, the protocol setting decides.",
    }),
    cipherSuites: optional(`${prefix}ciphersuites`, {
      form: "property",
      kind: list,
      doc: "Accepted cipher suites in order of preference, by their Java or OpenSSL names. If unset: the TLS 1.3 suites and ECDHE with AES-GCM or ChaCha20, without CBC suites.",
    }),
    contextSupplier: optional(`${prefix}context.supplier.class`, {
      form: "property",
      kind: word("class name"),
      doc: "Java class that creates the TLS context. Not supported: configure a key store and trust store instead.",
    }),
    crl: withDefault(`${prefix}crl`, {
      form: "property",
      kind: flag,
      default: "false",
      doc: `Rejects certificates that are on a certificate revocation list (CRL). Requires ${prefix}crl.location or ${prefix}ocsp.`,
    }),
    crlLocation: optional(`${prefix}crl.location`, {
      form: "property",
      kind: word("file"),
      doc: "PEM file with the CRLs of all CAs. CRLs are not downloaded automatically.",
      whenToChange: "Set it when you enable CRL checks.",
    }),
    ocsp: withDefault(`${prefix}ocsp`, {
      form: "property",
      kind: flag,
      default: "false",
      doc: "Checks certificates for revocation with OCSP. A certificate whose status cannot be determined is rejected.",
    }),
    ocspResponderUrl: optional(`${prefix}ocsp.responderUrl`, {
      form: "property",
      kind: word("address"),
      doc: `URL of the responder for ${prefix}ocsp. If unset, the URL in each certificate is used.`,
      whenToChange: "Set it if the certificates name no responder, or one that this server cannot reach.",
    }),
    clientAuth: withDefault(`${prefix}clientAuth`, {
      form: "property",
      kind: choice<"need" | "want" | "none">({ need: "need", want: "want", none: "none" }),
      default: "need",
      doc: "Whether the connecting side must present a certificate (need), may present one (want), or is not asked for one (none).",
    }),
    handshakeTimeoutMs: withDefault(`${prefix}handshakeDetectionTimeoutMillis`, {
      form: "property",
      // Doubled to match the handshake timeout of Netty, which Apache's server uses. A Java client on a busy machine
      // needs that long.
      kind: integer({ min: 0, max: 1_000_000_000, unit: "ms", scale: 2 }),
      default: "5000",
      doc: "Time allowed for the peer to start a TLS handshake. The complete handshake may take twice as long. 0 uses the default.",
    }),
    maxHandshakeBytes: withDefault(`${prefix}maxHandshakeBytes`, {
      form: "property",
      // OpenSSL accepts no chain above 100 KiB.
      kind: integer({ min: 8 << 10, max: 128 << 10, unit: "bytes" }),
      default: "16384",
      doc: "Maximum size of the TLS handshake that the connecting side sends, most of which is its certificate chain. With an untrusted chain, an attacker can block the server for up to 15 ms per KiB.",
      whenToChange: `Raise it if ${peers} have long or post-quantum certificate chains.`,
    }),
    hostnameVerification: withDefault(`${prefix}hostnameVerification`, {
      form: "property",
      kind: flag,
      default: "true",
      doc: "Requires the certificate of a server that this server connects to to match its host name or address. If false, clientHostnameVerification is disabled too.",
    }),
    clientHostnameVerification: withDefault(`${prefix}clientHostnameVerification`, {
      form: "property",
      kind: flag,
      default: verifiesClientHosts,
      doc: "Requires a client's certificate to match the address it connects from, and a member's certificate to match its host in the membership.",
    }),
    allowReverseDnsLookup: withDefault(`${prefix}allowReverseDnsLookup`, {
      form: "property",
      kind: flag,
      default: reverseDns,
      doc: "In host name verification, also accepts a reverse DNS name of the address if a forward lookup of that name returns the address.",
    }),
  };
}

export const clientTlsSettings = tlsSettings("ssl.", {
  peers: "clients",
  caller: "vivarium status or the shell",
  verifiesClientHosts: "false",
  reverseDns: "false",
});

export const peerTlsSettings = tlsSettings("ssl.quorum.", {
  peers: "other servers",
  caller: "this server",
  verifiesClientHosts: "true",
  reverseDns: "true",
});

/** The TLS settings of the client ports or the quorum ports. The files that they name have not been read yet. */
export type TlsSettings = ValuesOf<typeof clientTlsSettings>;
