// Validates the TLS settings as a group: each TLS port needs a key store, and every requested feature must be
// supported. The `tls` module reads the files when the server starts.

import type { TlsSettings } from "./built-tls.ts";
import { place, type Readings } from "./readings.ts";

/** "TLS" is Java's name for the latest version. */
const safeProtocols = ["TLSv1.3", "TLSv1.2", "TLS"];

/** Appends an error for each problem that prevents a port from using TLS as configured. */
export function checkTls(readings: Readings): void {
  const { values, given } = readings;
  const secure = given.get("secureClientPort");
  const address = given.get("secureClientPortAddress");
  if (address !== undefined && secure === undefined) {
    const hint = "Write secureClientPort=2281, for example.";
    readings.errors.push({ ...place(address), message: "there is no secureClientPort", hint });
  }
  const https = values.gatewayHttps ? given.get("gateway.https") : undefined;
  const forClients =
    secure ?? https ?? (values.clientPortUnification ? given.get("client.portUnification") : undefined);
  if (forClients !== undefined)
    checkSide(readings, { prefix: "ssl.", because: forClients.key, settings: values.clientTls });
  const unified = values.portUnification ? given.get("portUnification") : undefined;
  const forPeers = values.sslQuorum ? given.get("sslQuorum") : unified;
  if (forPeers !== undefined) {
    checkSide(readings, { prefix: "ssl.quorum.", because: forPeers.key, settings: values.peerTls });
  }
  const asked = values.adminNeedClientAuth ? given.get("admin.needClientAuth") : undefined;
  if (asked !== undefined && !values.adminForceHttps) {
    const message = "does not apply to plain HTTP clients";
    readings.warnings.push({ ...place(asked), message, hint: "Write admin.forceHttps=true to reject them." });
  }
}

function checkSide(
  { file, given, errors, warnings }: Readings,
  side: { readonly prefix: string; readonly because: string; readonly settings: TlsSettings },
): void {
  const { prefix, because, settings } = side;
  const refuse = (name: string, message: string, hint: string): void => {
    const value = given.get(`${prefix}${name}`);
    const where = value === undefined ? { file, line: undefined, key: `${prefix}${name}` } : place(value);
    errors.push({ ...where, message, hint });
  };
  if (settings.contextSupplier !== undefined) {
    refuse("context.supplier.class", "a Java class, which this server cannot run", `Write ${prefix}keyStore.location.`);
  } else if (settings.keyStore === undefined) {
    const hint = `Write ${prefix}keyStore.location=/etc/zookeeper/server.p12, for example.`;
    refuse("keyStore.location", `not set, and ${because} needs it`, hint);
  }
  if (settings.ocspResponderUrl !== undefined && !/^https?:/.test(settings.ocspResponderUrl)) {
    refuse("ocsp.responderUrl", "not an HTTP URL", "Write http://ocsp.example.com, for example.");
  }
  if (settings.crl && settings.crlLocation === undefined) {
    refuse("crl", "no CRL file is configured", `Write ${prefix}crl.location=/etc/zookeeper/crl.pem.`);
  }
  const asked = settings.enabledProtocols ?? [settings.protocol];
  const tooOld = asked.filter((protocol) => !safeProtocols.includes(protocol));
  const name = settings.enabledProtocols === undefined ? "protocol" : "enabledProtocols";
  if (tooOld.length === asked.length) {
    refuse(name, `"${asked.join(",")}" is not supported`, "Write TLSv1.3 or TLSv1.2; older versions are insecure.");
  } else if (tooOld.length > 0) {
    const message = `${tooOld.join(", ")} is ignored because it is insecure`;
    warnings.push({ file, line: undefined, key: `${prefix}${name}`, message, hint: "" });
  }
  if (settings.trustStore === undefined && settings.clientAuth !== "none") {
    const message = "not set; certificates from every public CA are trusted";
    const hint = `Configure your CA: ${prefix}trustStore.location=/etc/zookeeper/ca.pem.`;
    warnings.push({ file, line: undefined, key: `${prefix}trustStore.location`, message, hint });
  }
}
