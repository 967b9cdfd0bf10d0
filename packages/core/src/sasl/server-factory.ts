import type { Random } from "../runtime/index.ts";
import { DigestMd5Server } from "./digest-md5.ts";
import type { SaslServer } from "./exchange.ts";
import { Kerberos, type KerberosLogin } from "./gssapi/kerberos.ts";
import { SaslAccounts, type Secrets } from "./sasl-accounts.ts";
import { isScram, ScramServer } from "./scram.ts";

/** The credentials that a server accepts. */
interface AcceptedCredentials {
  /** Read for each login, so a getter can supply reloaded passwords. */
  readonly users: Secrets;
  /** This server's Kerberos identity. If undefined, only passwords are accepted. */
  readonly kerberos: KerberosLogin | undefined;
}

export interface SaslServerFactoryOptions {
  /** The SASL service name. It and `host` have fixed values that Apache's servers and clients expect. */
  readonly service: string;
  readonly host: string;
  readonly random: Pick<Random, "bytes">;
}

interface Mechanisms extends SaslServerFactoryOptions {
  readonly accounts: SaslAccounts;
  readonly kerberos: (() => SaslServer) | undefined;
}

/** The first byte of an initial GSS-API token. */
const GSSAPI_TAG = 0x60;

/**
 * Creates the server side of each SASL exchange. ZooKeeper's protocols do not name the mechanism, so it is detected
 * from the first token. SCRAM and Kerberos tokens are recognizable, and any other token gets a DIGEST-MD5 challenge, as
 * on Apache's servers.
 */
export class SaslServerFactory {
  readonly #mechanisms: Mechanisms;
  /** The default Kerberos realm of this machine, or "" if there is none. */
  readonly defaultRealm: string;

  private constructor(mechanisms: Mechanisms, defaultRealm: string) {
    this.#mechanisms = mechanisms;
    this.defaultRealm = defaultRealm;
  }

  /**
   * Creates a factory, and loads Kerberos if it is configured.
   *
   * @throws KerberosMissingError if Kerberos is not installed
   * @throws SaslError if the keytab has no key for the principal
   */
  static async open(accepted: AcceptedCredentials, options: SaslServerFactoryOptions): Promise<SaslServerFactory> {
    const accounts = new SaslAccounts(() => accepted.users, options.random);
    if (accepted.kerberos === undefined)
      return new SaslServerFactory({ ...options, accounts, kerberos: undefined }, "");
    const kerberos = await Kerberos.load();
    return new SaslServerFactory(
      { ...options, accounts, kerberos: kerberos.acceptor(accepted.kerberos) },
      kerberos.defaultRealm,
    );
  }

  /**
   * Returns the server for the mechanism that this first token belongs to. The caller must still pass the token to
   * `respond`.
   */
  begin(token: Uint8Array): SaslServer {
    const { kerberos } = this.#mechanisms;
    if (token[0] === GSSAPI_TAG && kerberos !== undefined) return kerberos();
    return isScram(token) ? new ScramServer(this.#mechanisms) : new DigestMd5Server(this.#mechanisms);
  }
}
