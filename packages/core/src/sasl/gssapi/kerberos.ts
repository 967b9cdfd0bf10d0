import { randomUUID } from "node:crypto";
import { type SaslClient, SaslError } from "../exchange.ts";
import { type Library, loadLibrary } from "./library.ts";
import { GssapiClient, GssapiServer, type GssContext, type GssStep } from "./mechanism.ts";

type Handle = unknown;

export interface KerberosLogin {
  /**
   * The Kerberos principal, for example "zookeeper/host@REALM". By default a server accepts any key in its keytab, and
   * a client uses the principal of its ticket cache.
   */
  readonly principal: string | undefined;
  /** The path of the keytab. By default a server uses /etc/krb5.keytab, and a client uses the tickets from kinit. */
  readonly keyTab: string | undefined;
  /** A client's ticket cache, if it is not kinit's default. */
  readonly ticketCache: string | undefined;
}

/** A ticket for one service. Logins with it do not contact the KDC. */
export interface ServiceTicket {
  /** The remaining lifetime at the time when the ticket was fetched. */
  readonly lifetimeMs: number;
  /** Creates a client that presents this ticket. The ticket must be neither expired nor released. */
  client(): SaslClient;
  /** Frees the ticket as soon as its clients have finished. */
  release(): void;
}

const bytesOf = (elements: readonly number[]) => ({ length: elements.length, elements: Buffer.from(elements) });
const KRB5 = bytesOf([0x2a, 0x86, 0x48, 0x86, 0xf7, 0x12, 1, 2, 2]);
const ONLY_KRB5 = { count: 1, elements: KRB5 };
const PRINCIPAL = bytesOf([0x2a, 0x86, 0x48, 0x86, 0xf7, 0x12, 1, 2, 2, 1]);
const SERVICE_AT_HOST = bytesOf([0x2a, 0x86, 0x48, 0x86, 0xf7, 0x12, 1, 2, 1, 4]);

const INITIATE = 1;
const ACCEPT = 2;
const INDEFINITE = 0xffffffff;
const CONTINUE_NEEDED = 1;
/** Requests mutual authentication, replay detection, sequence checking and integrity. */
const FLAGS = 2 | 4 | 8 | 32;
/** The bits of a major status that indicate an error. */
const ERRORS = 0xffff0000;
const [GSS_CODE, MECH_CODE] = [1, 2];

/** With a key, the library would renew a ticket during a login, once half of its lifetime has passed. */
const EMPTY_KEYTAB = "MEMORY:vivarium-empty";

let sharedInstance: Kerberos | undefined;

/**
 * Creates Kerberos clients and servers. A server reads its keytab for each client, so a renewed keytab takes effect
 * immediately. A client's tickets are cached in this process and renewed by the library.
 */
export class Kerberos {
  readonly #library: Library;

  private constructor(library: Library) {
    this.#library = library;
  }

  /**
   * Loads the library and returns a shared instance.
   *
   * @throws KerberosMissingError if koffi or the system's library is not installed
   */
  static async load(): Promise<Kerberos> {
    sharedInstance ??= new Kerberos(await loadLibrary());
    return sharedInstance;
  }

  get defaultRealm(): string {
    return this.#library.defaultRealm();
  }

  /**
   * Returns a function that creates the server side of an exchange.
   *
   * @throws SaslError if the keytab has no key for the principal
   */
  acceptor(login: KerberosLogin): () => GssapiServer {
    const settings = login.keyTab === undefined ? {} : { keytab: login.keyTab };
    const createAcceptor = () => new Acceptor(this.#library, login.principal, settings);
    createAcceptor().release();
    return () => new GssapiServer(createAcceptor());
  }

  /**
   * Creates a client for a service such as "zookeeper@host". It does not contact the KDC before the first `respond`.
   */
  client(login: KerberosLogin, service: string): GssapiClient {
    const { principal } = login;
    const settings = settingsOf(login, `MEMORY:vivarium-${principal ?? ""}`);
    return new GssapiClient(new Initiator(this.#library, { principal, settings, service }));
  }

  /**
   * Fetches a new ticket for a service, and keeps it in a cache of its own. If the KDC does not respond, this occupies a
   * thread of libuv's pool until the library gives up.
   *
   * @throws SaslError
   */
  async fetchTicket(login: KerberosLogin, service: string): Promise<ServiceTicket> {
    const library = this.#library;
    const { principal } = login;
    const cache = `MEMORY:vivarium-${randomUUID()}`;
    const source = settingsOf(login, cache);
    const options = { principal, service, settings: { ccache: cache, client_keytab: EMPTY_KEYTAB } };
    let holderCount = 1;
    const release = (): void => {
      if (--holderCount === 0) library.destroyCache(cache);
    };
    const [grantor, first] = [
      new Initiator(library, { ...options, settings: source }),
      new Initiator(library, options),
    ];
    try {
      await grantor.acquire();
      // The ticket-granting ticket is copied, because kinit can empty its cache at any time.
      if (source["ccache"] !== cache) await grantor.copyTo(cache);
      await first.step(new Uint8Array(0));
    } catch (error) {
      release();
      throw error;
    } finally {
      grantor.release();
      first.release();
    }
    const client = (): SaslClient => {
      holderCount++;
      return new GssapiClient(new Initiator(library, { ...options, onRelease: release }));
    };
    return { lifetimeMs: first.lifetimeMs, client, release };
  }
}

/** Returns where a client finds its credentials. `memoryCache` holds the tickets of a keytab without a ticket cache. */
function settingsOf({ keyTab, ticketCache }: KerberosLogin, memoryCache: string): Settings {
  const cache = ticketCache ?? (keyTab === undefined ? undefined : memoryCache);
  return {
    ...(keyTab === undefined ? {} : { client_keytab: keyTab }),
    ...(cache === undefined ? {} : { ccache: cache }),
  };
}

function nameOf(library: Library, text: string, type: typeof PRINCIPAL): Handle {
  const name = [null];
  check(library, (minor) => library.importName(minor, input(Buffer.from(text)), type, name));
  return name[0];
}

type Settings = Readonly<Record<string, string>>;

const storeOf = (settings: Settings) => {
  const elements = Object.entries(settings).map(([key, value]) => ({ key, value }));
  return { count: elements.length, elements };
};

const input = (bytes: Uint8Array) => ({ length: bytes.length, value: bytes });

/**
 * Calls the library and checks the status.
 *
 * @throws SaslError with the library's message, such as "Clock skew too great"
 */
function check(library: Library, call: (minor: [number]) => number): number {
  const minor: [number] = [0];
  return checkStatus(library, call(minor), minor[0]);
}

/** Like {@link check}, but on a worker thread, for calls that may block. */
async function checkAsync(library: Library, call: Library["initiate"], values: readonly unknown[]): Promise<number> {
  const minor: [number] = [0];
  const major = await new Promise<number>((resolve, reject) => {
    const done = (error: Error | null, status: number) => (error === null ? resolve(status) : reject(error));
    call.async(minor, ...values, done);
  });
  return checkStatus(library, major, minor[0]);
}

function checkStatus(library: Library, major: number, minor: number): number {
  if ((major & ERRORS) === 0) return major;
  const majorMessage = describe(library, major, GSS_CODE);
  const minorMessage = minor === 0 ? "" : describe(library, minor, MECH_CODE);
  throw new SaslError(`Kerberos: ${minorMessage === "" ? majorMessage : minorMessage}`);
}

function describe(library: Library, status: number, statusType: number | undefined): string {
  const text = [{}];
  if (library.displayStatus([0], status, statusType, null, [0], text) !== 0) return "";
  return Buffer.from(copyAndRelease(library, text)).toString("utf8");
}

/** Copies a buffer that the library allocated, and releases it. */
function copyAndRelease(library: Library, outputBuffer: unknown[]): Uint8Array {
  const { length, value } = outputBuffer[0] as { length: number | bigint; value: unknown };
  const size = Number(length);
  const bytes = size === 0 ? new Uint8Array(0) : Uint8Array.from(library.ffi.decode(value, "uint8_t", size));
  library.releaseBytes([0], outputBuffer);
  return bytes;
}

/** The part of a security context that the client and server share. */
class Context {
  protected readonly library: Library;
  protected readonly handle: Handle[] = [null];

  constructor(library: Library) {
    this.library = library;
  }

  wrap(bytes: Uint8Array): Uint8Array {
    const { library } = this;
    const wrapped = [{}];
    check(library, (minor) => library.wrap(minor, this.handle[0], 0, 0, input(bytes), null, wrapped));
    return copyAndRelease(library, wrapped);
  }

  unwrap(bytes: Uint8Array): Uint8Array {
    const { library } = this;
    const plain = [{}];
    check(library, (minor) => library.unwrap(minor, this.handle[0], input(bytes), plain, null, null));
    return copyAndRelease(library, plain);
  }

  protected releaseContext(): void {
    if (this.handle[0] !== null) this.library.releaseContext([0], this.handle, null);
  }
}

class Acceptor extends Context implements GssContext<GssStep> {
  readonly #credential: Handle;
  readonly #client: Handle[] = [null];

  constructor(library: Library, principal: string | undefined, settings: Settings) {
    super(library);
    const name = principal === undefined ? null : nameOf(library, principal, PRINCIPAL);
    const credential = [null];
    try {
      const [store, acquired] = [storeOf(settings), credential];
      check(library, (minor) => library.acquire(minor, name, INDEFINITE, null, ACCEPT, store, acquired, null, null));
    } finally {
      if (name !== null) library.releaseName([0], [name]);
    }
    this.#credential = credential[0];
  }

  step(token: Uint8Array): GssStep {
    const { library, handle } = this;
    const outputToken = [{}];
    const status = check(library, (minor) =>
      library.accept(
        minor,
        handle,
        this.#credential,
        input(token),
        null,
        this.#client,
        null,
        outputToken,
        null,
        null,
        null,
      ),
    );
    return { token: copyAndRelease(library, outputToken), isEstablished: status !== CONTINUE_NEEDED };
  }

  initiator(): string {
    const text = [{}];
    check(this.library, (minor) => this.library.displayName(minor, this.#client[0], text, [null]));
    return Buffer.from(copyAndRelease(this.library, text)).toString("utf8");
  }

  release(): void {
    this.releaseContext();
    this.library.releaseCredential([0], [this.#credential]);
    if (this.#client[0] !== null) this.library.releaseName([0], this.#client);
  }
}

interface InitiatorOptions {
  readonly principal: string | undefined;
  readonly settings: Settings;
  readonly service: string;
  readonly onRelease?: () => void;
}

/** The client's context. Calls that may contact the KDC run on a worker thread. */
class Initiator extends Context implements GssContext<Promise<GssStep>> {
  readonly #options: InitiatorOptions;
  readonly #credential: Handle[] = [null];
  readonly #names: Handle[] = [];
  readonly #lifetimeSeconds: [number] = [0];

  constructor(library: Library, options: InitiatorOptions) {
    super(library);
    this.#options = options;
  }

  /** The remaining lifetime of the service ticket at the last step. */
  get lifetimeMs(): number {
    return this.#lifetimeSeconds[0] * 1000;
  }

  async step(token: Uint8Array): Promise<GssStep> {
    const { library, handle } = this;
    if (this.#credential[0] === null) await this.acquire();
    const [credential, target, inputToken, outputToken] = [this.#credential[0], this.#names[0], input(token), [{}]];
    const major = await checkAsync(library, library.initiate, [
      credential,
      handle,
      target,
      KRB5,
      FLAGS,
      0,
      null,
      inputToken,
      null,
      outputToken,
      null,
      this.#lifetimeSeconds,
    ]);
    return { token: copyAndRelease(library, outputToken), isEstablished: major !== CONTINUE_NEEDED };
  }

  /** Copies the acquired tickets into another cache. */
  async copyTo(cache: string): Promise<void> {
    const values = [this.#credential[0], INITIATE, KRB5, 1, 0, storeOf({ ccache: cache }), null, null];
    await checkAsync(this.library, this.library.store, values);
  }

  /** Obtains the ticket-granting ticket. The library does that at once only if it is asked for the lifetime. */
  async acquire(): Promise<void> {
    const { library } = this;
    const { principal, settings, service } = this.#options;
    this.#names.push(nameOf(library, service, service.includes("/") ? PRINCIPAL : SERVICE_AT_HOST));
    if (principal !== undefined) this.#names.push(nameOf(library, principal, PRINCIPAL));
    const [clientName = null, store] = [this.#names[1], storeOf(settings)];
    await checkAsync(library, library.acquire, [
      clientName,
      INDEFINITE,
      ONLY_KRB5,
      INITIATE,
      store,
      this.#credential,
      null,
      [0],
    ]);
  }

  initiator(): string {
    return this.#options.principal ?? "";
  }

  release(): void {
    this.releaseContext();
    if (this.#credential[0] !== null) this.library.releaseCredential([0], this.#credential);
    for (const name of this.#names) this.library.releaseName([0], [name]);
    this.#options.onRelease?.();
  }
}
