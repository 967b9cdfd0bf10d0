// Settings of the gateway, in a server's process or alone, which Apache ZooKeeper does not have.

import { choice, host, integer, type Kind, list, namedPlaces, port, strictFlag } from "./kinds.ts";
import { built, optional } from "./setting.ts";

const limit = integer({ min: 1 });
const share = integer({ min: 0 });

/** A list of which each word has this form. */
function listOf(form: RegExp, wanted: string): Kind<readonly string[]> {
  const parse = (text: string) => {
    const parsed = list.parse(text);
    return "value" in parsed && parsed.value.every((word) => form.test(word)) ? parsed : { problem: wanted };
  };
  return { label: list.label, parse };
}

const sites = listOf(/^https?:\/\/[^\s/*]+$/, "sites without a path, as in https://console.example.com");
const networks = listOf(
  /^((25[0-5]|2[0-4]\d|1?\d?\d)(\.(?=\d)|(?=\/|$))){4}(\/(3[0-2]|[12]?\d))?$|^[\da-f]*:[\da-f:]+(\/\d{1,3})?$/i,
  "IP addresses or networks, as in 127.0.0.1, 10.0.0.0/8",
);

export const gatewaySettings = {
  gatewayPort: optional("gateway.port", {
    form: "property",
    kind: port,
    doc: "Serves applications by HTTP on this port (docs/http.md). --http is short for it.",
  }),
  gatewayHost: built("gateway.address", {
    form: "property",
    kind: host,
    default: "127.0.0.1",
    doc: "Address it listens on.",
  }),
  gatewayHttps: built("gateway.https", {
    form: "property",
    kind: strictFlag,
    default: "false",
    doc: "Speaks HTTPS, with ssl.keyStore, ssl.trustStore and ssl.clientAuth. In a server, a caller's certificate is its id of the scheme x509.",
  }),
  gatewayProxies: built("gateway.trustedProxies", {
    form: "property",
    kind: networks,
    default: "",
    doc: "Addresses or networks of the proxies whose X-Forwarded-For and X-Forwarded-Proto are believed.",
  }),
  gatewayPassesAddresses: built("gateway.passAddresses", {
    form: "property",
    kind: strictFlag,
    default: "false",
    doc: "In a server: ACLs of the scheme ip and the audit log see each caller's address. Otherwise callers other than 127.0.0.1 and ::1 appear as 0.0.0.0. If set, each address counts as an identity.",
  }),
  gatewayConsole: built("gateway.console", {
    form: "property",
    kind: choice({ off: "off", read: "read", write: "write" } as const),
    default: "read",
    doc: "The page for people, at /console/: off, read, or write, which lets it change nodes (docs/console.md).",
  }),
  gatewayEnsembles: built("gateway.ensembles", {
    form: "property",
    kind: namedPlaces,
    default: "",
    doc: "Names for the console: of this ensemble, and of others with where their gateways are, as in production, staging=https://zk.staging.example.com.",
  }),
  gatewayOrigins: built("gateway.allowedOrigins", {
    form: "property",
    kind: sites,
    default: "",
    doc: "Sites whose pages may use it from a browser (CORS), as in https://console.example.com.",
  }),
  gatewayJsonp: built("gateway.jsonp", {
    form: "property",
    kind: strictFlag,
    default: "false",
    doc: "Lets /znodes/v1 answer with JSONP. In a browser that ignores Cross-Origin-Resource-Policy, any site can then read nodes.",
  }),
  gatewayMaxConnections: built("gateway.maxConnections", {
    form: "property",
    kind: limit,
    default: "10000",
    doc: "Open HTTP connections. Beyond it, the client with the most connections loses one, an idle one first.",
  }),
  gatewayMaxConnectionsPerClient: optional("gateway.maxConnectionsPerClient", {
    form: "property",
    kind: share,
    doc: "The same for one address; 0 for no limit. Left out: 1000 for other machines, and no limit for this one.",
  }),
  gatewayMaxRequestsPerSecond: optional("gateway.maxRequestsPerSecond", {
    form: "property",
    kind: share,
    doc: "Of one address; more are answered with 429; 0 for no limit. Left out: 1000 for other machines, and no limit for this one.",
  }),
  gatewayMaxBufferedBytes: built("gateway.maxBufferedBytes", {
    form: "property",
    kind: limit,
    default: "134217728",
    doc: "Of all requests and answers over 16 KiB that are on their way; more are answered with 503.",
  }),
  gatewayMaxJournalBytes: built("gateway.maxJournalBytes", {
    form: "property",
    kind: limit,
    default: "33554432",
    doc: "Recent events kept for all readers together, and never more than an eighth of bufferMemoryLimit. A reader that needs older ones gets a gap event.",
  }),
  gatewayMaxWalks: built("gateway.maxWalks", {
    form: "property",
    kind: limit,
    default: "8",
    doc: "Recursive listings, recursive deletes and lock reports that run at a time, at most half of them for one address; more wait.",
  }),
  gatewayMaxStreams: built("gateway.maxStreams", {
    form: "property",
    kind: limit,
    default: "8000",
    doc: "Readers of live events at a time. At the limit, the address with the most loses one, or is answered with 503.",
  }),
  gatewayMaxSessions: built("gateway.maxSessions", {
    form: "property",
    kind: limit,
    default: "1000",
    doc: "Sessions that it holds for others at a time; more are answered with 503.",
  }),
  gatewayMaxSessionsPerClient: optional("gateway.maxSessionsPerClient", {
    form: "property",
    kind: limit,
    doc: "The same for one address. Left out: half of gateway.maxSessions, and at most 16 in a separate gateway, where maxClientCnxns counts them.",
  }),
  gatewayMaxIdentities: optional("gateway.maxIdentities", {
    form: "property",
    kind: limit,
    doc: "Different users at a time; each has a session with the server. Left out: 1000 in a server, and 40 alone, where maxClientCnxns counts them.",
  }),
};
