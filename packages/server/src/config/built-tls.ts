// Settings of TLS: the ports that speak it, and twice the same set of keys, `ssl.` for clients and `ssl.quorum.` between
// servers. Facts: reference/zookeeper-features.md 4.4, 4.5; X509Util, ClientX509Util, QuorumX509Util, NettyServerCnxnFactory.

import { choice, flag, host, integer, list, pattern, port, strictFlag, text, word } from "./kinds.ts";
import { built, optional, type ValuesOf } from "./setting.ts";

export const tlsPortSettings = {
  secureClientPort: optional("secureClientPort", {
    form: "zoo.cfg",
    kind: port,
    doc: "The port on which clients speak TLS; may stand beside clientPort or in its place.",
  }),
  secureClientPortAddress: optional("secureClientPortAddress", {
    form: "zoo.cfg",
    kind: host,
    doc: "The address to listen on for them. Left out, every address of the machine.",
  }),
  clientPortUnification: built("client.portUnification", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "The clientPort takes clients with TLS and without, while they are being moved from one to the other.",
  }),
  sslQuorum: built("sslQuorum", {
    form: "zoo.cfg",
    kind: strictFlag,
    default: "false",
    doc: "Servers speak TLS with each other.",
  }),
  portUnification: built("portUnification", {
    form: "zoo.cfg",
    kind: strictFlag,
    default: "false",
    doc: "The ports for other servers take them with TLS and without, while the ensemble is being moved.",
  }),
  clientCertReload: built("client.certReload", {
    form: "property",
    kind: flag,
    default: "false",
    doc: "Reads the files of ssl. again when they change. Connections stay; new ones see the new certificates.",
  }),
  sslQuorumReloadCertFiles: built("sslQuorumReloadCertFiles", {
    form: "zoo.cfg",
    kind: strictFlag,
    default: "false",
    doc: "The same for the files of ssl.quorum.",
  }),
  allowUnlistedServers: built("ssl.quorum.allowUnlistedServers", {
    form: "property",
    kind: strictFlag,
    default: "true",
    doc: "Accepts a server whose ID is not in the membership, such as a joining one, if its certificate is for the address it connects from. Set it to false if clients have certificates from the same CA. Needs host name verification. Vivarium's own.",
  }),
  maxHandshakes: built("netty.server.outstandingHandshake.limit", {
    form: "property",
    kind: integer({ min: -1 }),
    default: "-1",
    doc: "Clients that may be in the middle of a TLS handshake at a time; beyond it those go that take longest. -1: 1000. 0: no limit. Of one address, no more than maxClientCnxns.",
  }),
  fipsMode: built("fips-mode", {
    form: "property",
    kind: flag,
    default: "true",
    doc: "If set to true explicitly, the server refuses to start with DIGEST-MD5 passwords in the JAAS file. It has no other effect.",
  }),
};

/** Which certificate is which user. The `ssl.x509` keys are those of the forks of Apache ZooKeeper that have them. */
export const certificateIdSettings = {
  sslAuthProvider: built("ssl.authProvider", {
    form: "property",
    kind: word("scheme"),
    default: "x509",
    doc: "The scheme that makes ids of client certificates: x509, or that of an authProvider.X.",
  }),
  x509SuperUser: optional("X509AuthenticationProvider.superUser", {
    form: "property",
    kind: text("name"),
    doc: "The x509 id to whom no ACL applies, for example CN=admin,O=Example.",
  }),
  certIdType: built("ssl.x509.clientCertIdType", {
    form: "property",
    kind: choice<"subject" | "san">({ SDN: "subject", SAN: "san" }),
    default: "SDN",
    doc: "What of a client certificate is its x509 id: the subject's name (SDN), or a subject alternative name (SAN).",
  }),
  certIdSanMatchType: built("ssl.x509.clientCertIdSanMatchType", {
    form: "property",
    kind: integer({ min: 0, max: 8 }),
    default: "6",
    doc: "Which alternative names count: 1 mail address, 2 DNS name, 6 URI, 7 IP address.",
  }),
  certIdSanMatchRegex: built("ssl.x509.clientCertIdSanMatchRegex", {
    form: "property",
    kind: pattern,
    default: ".*",
    doc: "The one that this matches is taken; there must be exactly one.",
  }),
  certIdSanExtractRegex: built("ssl.x509.clientCertIdSanExtractRegex", {
    form: "property",
    kind: pattern,
    default: ".*",
    doc: "What this finds in it is the id.",
  }),
  certIdSanExtractGroup: built("ssl.x509.clientCertIdSanExtractMatcherGroupIndex", {
    form: "property",
    kind: integer({ min: 0 }),
    default: "0",
    doc: "The group of that expression which is the id; 0: all that it finds.",
  }),
};

interface Defaults {
  readonly whose: string;
  readonly hostCheckOfClients: "true" | "false";
  readonly reverseDns: "true" | "false";
}

const storeType = choice<"JKS" | "PEM" | "PKCS12" | "BCFKS">({
  JKS: "JKS",
  PEM: "PEM",
  PKCS12: "PKCS12",
  BCFKS: "BCFKS",
});

function storeSettings(prefix: string, store: "keyStore" | "trustStore", doc: string) {
  const row = <Part extends string>(part: Part) => `${prefix}${store}.${part}` as const;
  return {
    location: optional(row("location"), { form: "property", kind: word("file"), doc }),
    password: optional(row("password"), {
      form: "property",
      kind: text("password"),
      doc: "Its password. Better in a file of its own: passwordPath.",
    }),
    passwordPath: optional(row("passwordPath"), {
      form: "property",
      kind: word("file"),
      doc: "A file that holds the password and nothing else. Counts more than the password here.",
    }),
    type: optional(row("type"), {
      form: "property",
      kind: storeType,
      doc: "Its format, which the file's own bytes tell in any case: PEM, PKCS12 (.p12) or JKS. A BCFKS store has to be converted.",
    }),
  };
}

function tlsSettings(prefix: "ssl." | "ssl.quorum.", { whose, hostCheckOfClients, reverseDns }: Defaults) {
  const keyStore = storeSettings(prefix, "keyStore", `This server's key and certificate towards ${whose}.`);
  const trustStore = storeSettings(prefix, "trustStore", `The certificates by which ${whose} are trusted.`);
  return {
    keyStore: keyStore.location,
    keyStorePassword: keyStore.password,
    keyStorePasswordPath: keyStore.passwordPath,
    keyStoreType: keyStore.type,
    trustStore: trustStore.location,
    trustStorePassword: trustStore.password,
    trustStorePasswordPath: trustStore.passwordPath,
    trustStoreType: trustStore.type,
    protocol: built(`${prefix}protocol`, {
      form: "property",
      kind: word("protocol"),
      default: "TLSv1.3",
      doc: "The newest version of TLS. TLSv1.3 accepts TLSv1.2 too.",
    }),
    enabledProtocols: optional(`${prefix}enabledProtocols`, {
      form: "property",
      kind: list,
      doc: "The versions accepted, for example TLSv1.3 alone. Left out, what protocol says.",
    }),
    cipherSuites: optional(`${prefix}ciphersuites`, {
      form: "property",
      kind: list,
      doc: "The cipher suites accepted, by the names of Java or of OpenSSL, best first. Left out, those of TLS 1.3 and ECDHE with AES-GCM; no CBC suites.",
    }),
    contextSupplier: optional(`${prefix}context.supplier.class`, {
      form: "property",
      kind: word("class name"),
      doc: "A Java class that makes the TLS context. Refused: name the key store and trust store instead.",
    }),
    crl: built(`${prefix}crl`, {
      form: "property",
      kind: flag,
      default: "false",
      doc: `Refuses certificates that a revocation list names. Needs ${prefix}crl.location.`,
    }),
    crlLocation: optional(`${prefix}crl.location`, {
      form: "property",
      kind: word("file"),
      doc: "A PEM file with the revocation lists of all authorities. Node.js does not fetch them by itself. Vivarium's own.",
    }),
    ocsp: built(`${prefix}ocsp`, {
      form: "property",
      kind: flag,
      default: "false",
      doc: "Asks the authority by OCSP whether a certificate was revoked. Who cannot be asked about is refused.",
    }),
    ocspResponderUrl: optional(`${prefix}ocsp.responderUrl`, {
      form: "property",
      kind: word("address"),
      doc: `Whom ${prefix}ocsp asks; left out, whom each certificate names. Vivarium's own.`,
    }),
    clientAuth: built(`${prefix}clientAuth`, {
      form: "property",
      kind: choice<"need" | "want" | "none">({ need: "need", want: "want", none: "none" }),
      default: "need",
      doc: "Whether the connecting side has to show a certificate, may, or is not asked.",
    }),
    handshakeTimeoutMs: built(`${prefix}handshakeDetectionTimeoutMillis`, {
      form: "property",
      // As long as Netty gives one, on which Apache's servers stand; a Java client on a busy machine needs it.
      kind: integer({ min: 0, max: 1_000_000_000, unit: "ms", scale: 2 }),
      default: "5000",
      doc: "How long the other end may take to begin a handshake; all of it may take twice as long. 0: the default.",
    }),
    hostnameVerification: built(`${prefix}hostnameVerification`, {
      form: "property",
      kind: flag,
      default: "true",
      doc: "A server that this one dials must have a certificate for that name or address. false also switches off clientHostnameVerification.",
    }),
    clientHostnameVerification: built(`${prefix}clientHostnameVerification`, {
      form: "property",
      kind: flag,
      default: hostCheckOfClients,
      doc: "A client must have a certificate for the address it connects from, and a member for its host in the membership.",
    }),
    allowReverseDnsLookup: built(`${prefix}allowReverseDnsLookup`, {
      form: "property",
      kind: flag,
      default: reverseDns,
      doc: "A DNS name of an address counts too, if a forward lookup of that name returns the address.",
    }),
  };
}

export const clientTlsSettings = tlsSettings("ssl.", {
  whose: "clients",
  hostCheckOfClients: "false",
  reverseDns: "false",
});

export const peerTlsSettings = tlsSettings("ssl.quorum.", {
  whose: "other servers",
  hostCheckOfClients: "true",
  reverseDns: "true",
});

/** How TLS is spoken on one kind of port; files are not read yet. */
export type TlsSettings = ValuesOf<typeof clientTlsSettings>;
