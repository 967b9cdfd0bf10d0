import { errorMessage } from "@vivarium/core/base";
import { type Clock, FilePoller, filesVersion, type Logger } from "@vivarium/core/runtime";
import type { Role } from "./certificate-checks.ts";
import { CERTIFICATE_USES, type CertificateUse, missingUsages } from "./certificate-usage.ts";
import { MemberStatuses } from "./member-statuses.ts";
import { refusedChains } from "./refused-chains.ts";
import { RevocationChecker } from "./revocation-checker.ts";
import { keyStoreSetting } from "./stores.ts";
import { filesOf, loadContext, type TlsContext, type TlsFiles } from "./tls-context.ts";

export interface ReloadingContextOptions {
  readonly files: TlsFiles;
  readonly reload: boolean;
  /** What the certificates are used for, which decides the usages that they need. */
  readonly uses: readonly CertificateUse[];
  /** Whether the peers are ensemble members, whose OCSP statuses are refreshed in the background. */
  readonly isForMembers?: boolean;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * The TLS context of the client ports or the quorum ports. With `reload`, it is rebuilt when its files change, and new
 * connections use the new certificates. If the new files are invalid, a warning is logged and the previous context
 * stays active.
 *
 * A certificate that has expired or lacks a usage is loaded with a warning. Keeping the previous context would also keep
 * its key, trust store and CRLs, which the operator may be replacing after a compromise.
 */
export class ReloadingContext {
  #current: TlsContext;
  /** The checker for peers in each role. Null if OCSP is disabled. */
  readonly revocations: Readonly<Record<Role, RevocationChecker>> | null;
  readonly #options: ReloadingContextOptions;
  readonly #members: MemberStatuses | undefined;
  readonly #poller: FilePoller | undefined;
  #missingUses: readonly CertificateUse[] = [];

  private constructor(options: ReloadingContextOptions, current: TlsContext, version: string) {
    this.#options = options;
    this.#current = current;
    const { settings } = options.files;
    this.#members = settings.ocsp && options.isForMembers ? new MemberStatuses(options) : undefined;
    const checkerFor = (role: Role) =>
      new RevocationChecker({
        responderUrl: settings.ocspResponderUrl,
        clock: options.clock,
        trusted: () => this.#current.trusted[role],
        members: this.#members,
      });
    this.revocations = settings.ocsp ? { client: checkerFor("client"), server: checkerFor("server") } : null;
    const poll = { paths: filesOf(options.files), version, clock: options.clock, onChange: () => this.#reload() };
    this.#poller = options.reload ? new FilePoller(poll) : undefined;
  }

  /** @throws ConfigError */
  static async open(options: ReloadingContextOptions): Promise<ReloadingContext> {
    const version = await filesVersion(filesOf(options.files));
    const opened = new ReloadingContext(options, await loadContext(options.files), version);
    opened.#logCertificate("TLS certificate");
    return opened;
  }

  get files(): TlsFiles {
    return this.#options.files;
  }

  get tls(): TlsContext {
    // Java chooses among the certificates of a key store at each handshake, so a renewal takes over without a reload.
    const nowMs = Date.now();
    if (nowMs >= this.#current.reselectAtMs) this.#reselect(nowMs);
    return this.#current;
  }

  /** For each use, whether the certificate lacks the usage that it needs. */
  get missingUsages(): [CertificateUse, boolean][] {
    // An idle port would otherwise report a certificate that its next handshake replaces.
    void this.tls;
    return this.#options.uses.map((use) => [use, this.#missingUses.includes(use)]);
  }

  close(): void {
    this.#poller?.close();
    this.#members?.close();
  }

  #reselect(nowMs: number): void {
    const previous = this.#current;
    try {
      this.#current = previous.reselect(nowMs);
      if (this.#current.certificate !== previous.certificate) this.#logCertificate("TLS certificate");
      else this.#checkCertificates();
    } catch (error) {
      this.#current = { ...previous, reselectAtMs: Number.POSITIVE_INFINITY };
      const problem = errorMessage(error);
      this.#options.logger.warn("the next certificate in the key store cannot be used; keeping the previous one", {
        problem,
      });
    }
  }

  async #reload(): Promise<void> {
    const { files, logger } = this.#options;
    try {
      this.#current = await loadContext(files);
      this.#logCertificate("TLS certificates were reloaded; existing connections keep the previous ones");
    } catch (error) {
      const problem = errorMessage(error);
      logger.warn("TLS files changed but cannot be used; keeping the previous ones", { problem });
    }
  }

  #logCertificate(message: string): void {
    const { files, logger } = this.#options;
    const { subject, validTo } = this.#current.certificate;
    logger.info(message, { settings: files.prefix, subject: subject.replaceAll("\n", ", "), validTo });
    const { skippedCiphers } = this.#current;
    if (skippedCiphers.length > 0) {
      const fields = { setting: `${files.prefix}ciphersuites`, suites: skippedCiphers.join(",") };
      logger.warn("skipped cipher suites that Node.js does not support: remove them, or correct their names", fields);
    }
    this.#checkCertificates();
  }

  /** Warns about the certificates that peers will reject. */
  #checkCertificates(): void {
    const { files, uses, clock, logger } = this.#options;
    const chains = uses.flatMap((use) => this.#current.chains[CERTIFICATE_USES[use].role]);
    for (const { validTo } of new Set(chains.map(([leaf]) => leaf))) {
      if (Date.parse(validTo) < clock.wallMs())
        logger.warn("this server's TLS certificate has expired, and peers will reject it: renew it", { validTo });
    }
    for (const problem of refusedChains(this.#current, files, uses)) {
      const fields = { setting: keyStoreSetting(files, "client"), problem };
      logger.warn("other members will refuse this server's TLS certificate, so the next election can fail", fields);
    }
    const missing = missingUsages(this.#current, uses);
    this.#missingUses = missing.map(({ use }) => use);
    for (const { use, usage, problem, consequence } of missing) {
      const fields = { setting: keyStoreSetting(files, CERTIFICATE_USES[use].role), usage, problem, consequence };
      logger.warn("this server's TLS certificate lacks a required usage: install one that allows it", fields);
    }
  }
}
