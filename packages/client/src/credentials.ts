import { Fifo } from "@vivarium/core/base";
import type { Writer } from "@vivarium/core/jute";
import { AuthPacket, ErrorCode, OpCode, SpecialXid } from "@vivarium/core/protocol";
import { bindToCaller } from "./caller-context.ts";
import { AuthFailedError } from "./errors.ts";
import { rejectInCallersStack } from "./request.ts";

/** A credential for `addAuth`. For one that expires, such as a token, pass a function that fetches a fresh value. */
export type AuthCredential = string | Uint8Array | (() => string | Uint8Array | Promise<string | Uint8Array>);

export class Credential {
  readonly scheme: string;
  readonly isRenewable: boolean;
  readonly #source: AuthCredential;
  /** The bytes to send. For a renewable credential, empty until the first `renew`. */
  auth: Uint8Array;
  /** Whether any server has accepted the credential. */
  wasAccepted = false;
  readonly promise: Promise<void>;
  #resolve: ((value: unknown) => void) | undefined;

  constructor(scheme: string, value: AuthCredential) {
    this.scheme = scheme;
    this.#source = bindToCaller(value);
    this.isRenewable = typeof value === "function";
    this.auth = typeof value === "function" ? EMPTY : bytesOf(value);
    this.promise = new Promise((resolve) => {
      this.#resolve = resolve as (value: unknown) => void;
    });
  }

  /** Fetches a fresh value. Rejects if the function throws or returns the wrong type. */
  async renew(): Promise<void> {
    if (typeof this.#source !== "function") return;
    const value: unknown = await this.#source();
    if (typeof value !== "string" && !(value instanceof Uint8Array)) {
      throw new TypeError(
        `the credential function for scheme ${this.scheme} returned ${typeof value}; expected a string or bytes`,
      );
    }
    this.auth = bytesOf(value);
  }

  markAccepted(): void {
    this.wasAccepted = true;
    this.#resolve?.(undefined);
    this.#resolve = undefined;
  }

  markRejected(error: () => Error): void {
    const resolve = this.#resolve;
    this.#resolve = undefined;
    if (resolve !== undefined) rejectInCallersStack(resolve, error);
  }
}

const EMPTY = new Uint8Array(0);

function bytesOf(value: string | Uint8Array): Uint8Array {
  return Buffer.from(value as string);
}

/**
 * The credentials that the client sends on every connection, in the order they were added. A rejection is final: the
 * server closes the connection, and every other server would do the same.
 */
export class Credentials {
  readonly #credentials: Credential[] = [];
  readonly #pending = new Fifo<Credential>();
  readonly #listeners = new Set<() => void>();
  /** Changes whenever a credential is added or withdrawn. */
  version = 0;

  get renewable(): Credential[] {
    return this.#credentials.filter(({ isRenewable }) => isRenewable);
  }

  add(credential: Credential): void {
    this.#credentials.push(credential);
    this.version++;
  }

  /** Stops sending the credential on later connections. A pending response on this connection is still expected. */
  withdraw(credential: Credential): void {
    const offset = this.#credentials.indexOf(credential);
    if (offset !== -1) this.#credentials.splice(offset, 1);
    this.version++;
  }

  writeAll(writer: Writer): void {
    for (const credential of this.#credentials) this.write(writer, credential);
  }

  write(writer: Writer, credential: Credential): void {
    const offset = writer.claim(12);
    AuthPacket.write(writer, { type: 0, scheme: credential.scheme, auth: credential.auth });
    writer.setSize(offset);
    writer.setInt(offset + 4, SpecialXid.auth);
    writer.setInt(offset + 8, OpCode.auth);
    this.#pending.push(credential);
  }

  /** Removes and returns the credential that the next auth response belongs to. */
  takePending(): Credential | undefined {
    return this.#pending.shift();
  }

  accepted(credential: Credential): void {
    const isNew = !credential.wasAccepted;
    credential.markAccepted();
    if (isNew) for (const listener of this.#listeners) listener();
  }

  /** Calls `listener` when a credential is accepted for the first time. Returns a function that removes it. */
  onAdded(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  connectionLost(): void {
    this.#pending.takeAll();
  }

  failAll(error: () => Error): void {
    this.#pending.takeAll();
    for (const credential of this.#credentials) credential.markRejected(error);
  }
}

export function authFailed(scheme: string): Error {
  return new AuthFailedError(ErrorCode.AUTHFAILED, {
    op: "addAuth",
    detail: `the server rejected the scheme "${scheme}" or its credential`,
  });
}
