import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { type Clock, collectLogs, NodeClock } from "@vivarium/core/runtime";
import { createTempDirectory, needsPosix } from "@vivarium/test-support";
import { ReloadingContext } from "./reloading-context.ts";
import { extendedKeyUsage, type IssuedCertificate, issue, pemOf } from "./testing/certificates.ts";
import { configOf } from "./testing/secure-port.ts";
import { testdata } from "./testing/testdata.ts";
import { loadContext, type TlsFiles } from "./tls-context.ts";

const root = createTempDirectory();

/** Writes a Secret volume as the kubelet does: the files are links into `..data`, a link that is swapped atomically. */
function writeSecret(volume: string, certificate: IssuedCertificate, key = certificate.key): void {
  const isNew = mkdirSync(volume, { recursive: true }) !== undefined;
  const version = mkdtempSync(join(volume, "..version"));
  writeFileSync(join(version, "tls.crt"), certificate.certificate.toString().trimEnd());
  writeFileSync(join(version, "tls.key"), key.export({ format: "pem", type: "sec1" }));
  symlinkSync(version, join(volume, "..data_tmp"));
  renameSync(join(volume, "..data_tmp"), join(volume, "..data"));
  if (isNew) for (const name of ["tls.crt", "tls.key"]) symlinkSync(join("..data", name), join(volume, name));
}

function filesFor(location: string, keyPath: string): TlsFiles {
  const settings = { secureClientPort: 2281, "ssl.keyStore.location": location, "ssl.keyStore.keyPath": keyPath };
  return { settings: configOf(settings).clientTls, prefix: "ssl.", file: undefined };
}

/** A clock with one timer. `poll` fires it, and resolves when the next poll is scheduled. */
function pollingClock(): { clock: Clock; poll: () => Promise<void> } {
  const clock = new NodeClock();
  let fire = () => {};
  let onScheduled = () => {};
  clock.setTimer = (_delayMs, callback) => {
    fire = callback;
    onScheduled();
    return { cancel() {} };
  };
  const poll = () =>
    new Promise<void>((resolve) => {
      onScheduled = resolve;
      fire();
    });
  return { clock, poll };
}

test(
  "a certificate and a separate key are reloaded from a Kubernetes Secret volume",
  needsPosix("a rename that replaces a link to a directory"),
  async () => {
    const volume = join(root, "rotated");
    writeSecret(volume, issue("first"));
    const { clock, poll } = pollingClock();
    const files = filesFor(join(volume, "tls.crt"), join(volume, "tls.key"));
    const context = await ReloadingContext.open({ files, reload: true, uses: [], clock, logger: collectLogs().logger });
    assert.equal(context.tls.certificate.subject, "CN=first");

    writeSecret(volume, issue("second"));
    await poll();
    assert.equal(context.tls.certificate.subject, "CN=second");

    const third = issue("third");
    writeSecret(volume, third, issue("other").key);
    await poll();
    assert.equal(context.tls.certificate.subject, "CN=second", "a certificate without its key is not used");

    writeFileSync(join(volume, "tls.key"), third.key.export({ format: "pem", type: "pkcs8" }));
    await poll();
    assert.equal(context.tls.certificate.subject, "CN=third", "a change of the key alone is noticed");
    context.close();
  },
);

test("a renewal without clientAuth is loaded with one warning, and reported until it is replaced", async () => {
  const file = join(root, "renewed.pem");
  const install = (certificate: IssuedCertificate) => writeFileSync(file, pemOf([certificate]));
  install(issue("first"));
  const { clock, poll } = pollingClock();
  const { logger, records } = collectLogs();
  const { peerTls } = configOf({ "ssl.quorum.keyStore.location": file });
  const files = { settings: peerTls, prefix: "ssl.quorum.", file: undefined };
  const context = await ReloadingContext.open({ files, reload: true, uses: ["quorum_client"], clock, logger });

  install(issue("renewed", { critical: extendedKeyUsage("serverAuth") }));
  await poll();
  await poll();
  assert.equal(context.tls.certificate.subject, "CN=renewed");
  assert.deepEqual(context.missingUsages, [["quorum_client", true]]);

  install(issue("third"));
  await poll();
  assert.deepEqual(context.missingUsages, [["quorum_client", false]]);
  assert.deepEqual(
    records.filter(({ level }) => level === "warn").map(({ fields }) => fields["problem"]),
    ["the extendedKeyUsage of CN=renewed does not allow clientAuth"],
  );
  context.close();
});

test("a renewal with a chain that members would refuse is loaded with a warning", async () => {
  const file = join(root, "long.pem");
  writeFileSync(file, pemOf([issue("first")]));
  const { clock, poll } = pollingClock();
  const { logger, records } = collectLogs();
  const { peerTls } = configOf({ "ssl.quorum.keyStore.location": file });
  const files = { settings: peerTls, prefix: "ssl.quorum.", file: undefined };
  const context = await ReloadingContext.open({ files, reload: true, uses: ["quorum_client"], clock, logger });
  writeFileSync(file, pemOf([issue("long", { hosts: Array(200).fill("h".repeat(98)) })]));
  await poll();
  context.close();
  const problems = records.filter(({ level }) => level === "warn").map(({ fields }) => fields["problem"]);
  assert.match(problems.join(), /^Vivarium members refuse CN=long, .* raise ssl\.quorum\.maxHandshakeBytes/);
});

for (const [location, keyPath, error] of [
  ["ca.pem", "missing.key", /keyStore\.keyPath.*missing\.key cannot be used/],
  ["ca.pem", "server.p12", /keyStore\.keyPath.*contains no private key in PEM format/],
  ["server.p12", "server.pem", /keyStore\.location.*not a PEM file/],
] as const) {
  test(`the key store ${location} with the key ${keyPath} is refused`, () =>
    assert.rejects(loadContext(filesFor(testdata(location), testdata(keyPath))), error));
}
