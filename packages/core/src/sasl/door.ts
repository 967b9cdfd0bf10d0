/**
 * Where others log in. ZooKeeper's protocols do not name the mechanism, and so the first token tells it: SCRAM's and
 * Kerberos' can be known, and whatever else comes is answered with the challenge of DIGEST-MD5, as Apache's servers do.
 */
import type { Random } from "../runtime/index.ts";
import { Accounts } from "./accounts.ts";
import type { SaslServer } from "./conversation.ts";
import { DigestMd5Server } from "./digest-md5.ts";
import { Kerberos, type KerberosLogin } from "./gssapi/kerberos.ts";
import { isScram, ScramServer } from "./scram.ts";

export interface DoorOptions {
  /** Passwords or SCRAM verifiers by user. */
  readonly users: Iterable<readonly [user: string, secret: string]>;
  /** As whom Kerberos knows this server; undefined: only passwords. */
  readonly kerberos: KerberosLogin | undefined;
  /** Names that are fixed between Apache's servers and whoever logs in to them. */
  readonly service: string;
  readonly host: string;
  readonly random: Pick<Random, "bytes">;
}

interface Mechanisms extends Omit<DoorOptions, "kerberos"> {
  readonly accounts: Accounts;
  readonly kerberos: (() => SaslServer) | undefined;
}

/** A token of GSS-API begins like this. */
const GSSAPI_TAG = 0x60;

export class Door {
  readonly #mechanisms: Mechanisms;
  /** The realm of this machine's own Kerberos; "" without one. */
  readonly defaultRealm: string;

  private constructor(mechanisms: Mechanisms, defaultRealm: string) {
    this.#mechanisms = mechanisms;
    this.defaultRealm = defaultRealm;
  }

  /** @throws KerberosMissingError, and SaslError when there is no key for the principal: nobody could log in */
  static async open(options: DoorOptions): Promise<Door> {
    const accounts = new Accounts(options.users, options.random);
    if (options.kerberos === undefined) return new Door({ ...options, accounts, kerberos: undefined }, "");
    const kerberos = await Kerberos.load();
    return new Door({ ...options, accounts, kerberos: kerberos.acceptor(options.kerberos) }, kerberos.defaultRealm);
  }

  /** The conversation that begins with this token, which is yet to be given to it. */
  begin(token: Uint8Array): SaslServer {
    const { kerberos } = this.#mechanisms;
    if (token[0] === GSSAPI_TAG && kerberos !== undefined) return kerberos();
    return isScram(token) ? new ScramServer(this.#mechanisms) : new DigestMd5Server(this.#mechanisms);
  }
}
