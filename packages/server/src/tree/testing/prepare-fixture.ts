import { createHash } from "node:crypto";
import { type Codec, encode, Reader } from "@vivarium/core/jute";
import {
  CreateRequest,
  CreateTTLRequest,
  DeleteRequest,
  ErrorCode,
  type Id,
  MultiRequest,
  OPEN_ACL_UNSAFE,
  OpCode,
  PathRequest,
  ReconfigRequest,
  SetACLRequest,
  SetDataRequest,
  type TxnBody,
} from "@vivarium/core/protocol";
import { IpProvider } from "../../auth/ip-provider.ts";
import { AuthRegistry } from "../acl/auth-registry.ts";
import { DigestProvider } from "../acl/digest-provider.ts";
import { DataTree, type DataTreeOptions, type TxnResult } from "../data-tree.ts";
import { Prepare, type PrepareOptions } from "../prepare/prepare.ts";
import type { Prepared } from "../prepare/txn-draft.ts";
import type { WriteRequest } from "../prepare/write-request.ts";
import type { WriteRules } from "../prepare/write-rules.ts";

export const localIpId: Id = { scheme: "ip", id: "127.0.0.1" };
export const digestProvider = new DigestProvider({
  hash: (bytes) => createHash("sha1").update(bytes).digest("base64"),
});

/** The fields of a request. Defaults: no data, the open ACL, flags 0 and version -1. */
// biome-ignore lint/suspicious/noExplicitAny: tests write requests of every shape, also wrong ones.
export type Fields = Record<string, any>;

const codecs: Record<number, Codec<Fields>> = {
  [OpCode.create]: CreateRequest as Codec<Fields>,
  [OpCode.create2]: CreateRequest as Codec<Fields>,
  [OpCode.createContainer]: CreateRequest as Codec<Fields>,
  [OpCode.createTTL]: CreateTTLRequest as Codec<Fields>,
  [OpCode.delete]: DeleteRequest as Codec<Fields>,
  [OpCode.deleteContainer]: PathRequest as Codec<Fields>,
  [OpCode.setData]: SetDataRequest as Codec<Fields>,
  [OpCode.setACL]: SetACLRequest as Codec<Fields>,
  [OpCode.reconfig]: ReconfigRequest as Codec<Fields>,
};
const noReconfig = { joiningServers: null, leavingServers: null, newMembers: null, curConfigId: -1 };

function withDefaults(fields: Fields): Fields {
  const { data } = fields;
  const bytes = typeof data === "string" ? new TextEncoder().encode(data) : (data ?? null);
  return { acl: OPEN_ACL_UNSAFE, flags: 0, version: -1, ttl: -1n, ...noReconfig, ...fields, data: bytes };
}

export function encodeRequest(type: number, fields: Fields): Uint8Array {
  if (type === OpCode.multi) return encode(MultiRequest as unknown as Codec<Fields[]>, fields["ops"].map(withDefaults));
  const codec = codecs[type];
  return codec === undefined ? new Uint8Array(0) : encode(codec, withDefaults(fields));
}

export interface RequestCaller {
  sessionId?: bigint;
  authInfo?: readonly Id[];
}

/** A test fixture that combines a DataTree with Prepare and accepts requests as plain objects. */
export class PrepareFixture {
  readonly tree: DataTree;
  readonly prepare: Prepare;
  readonly digestMismatches: number[] = [];
  /** Decides the result of session checks. */
  checkSession: (request: WriteRequest, ephemeral: boolean) => number = () => ErrorCode.OK;
  timeMs = 1000;
  readonly #outstanding: Prepared[] = [];
  #zxid = 0;

  constructor(
    options: {
      rules?: Partial<WriteRules>;
      reconfig?: PrepareOptions["reconfig"];
      extendedWrite?: PrepareOptions["extendedWrite"];
      digest?: boolean;
      releasesApplied?: boolean;
      whileBusy?: DataTreeOptions["whileBusy"];
      onInvalidTenant?: DataTreeOptions["onInvalidTenant"];
    } = {},
  ) {
    const kinds = { extendedTypes: true, emulate353Ttl: false };
    this.tree = new DataTree({
      ...kinds,
      digest: options.digest ?? true,
      whileBusy: options.whileBusy,
      onInvalidTenant: options.onInvalidTenant,
      onDigestMismatch: (zxid) => this.digestMismatches.push(zxid),
    });
    this.prepare = new Prepare({
      tree: this.tree,
      auth: new AuthRegistry([digestProvider, new IpProvider()]),
      rules: {
        ...kinds,
        enforceQuota: false,
        checkSession: (request, ephemeral) => this.checkSession(request, ephemeral),
        ...options.rules,
      },
      nextZxid: () => ++this.#zxid,
      reconfig: options.reconfig,
      extendedWrite: options.extendedWrite,
      released: options.releasesApplied ? () => this.tree.lastProcessedZxid : undefined,
    });
  }

  /** Prepares a request without applying it, so that its change stays outstanding. */
  submit(type: number, bytes: Uint8Array, caller: RequestCaller = {}): Prepared {
    return this.submitFrom(new Reader(bytes), type, caller);
  }

  submitFrom(reader: Reader, type: number, caller: RequestCaller = {}): Prepared {
    const prepared = this.#prepare(reader, type, caller);
    if (prepared === undefined) throw new Error(`a request of type ${type} that cannot be decoded`);
    return prepared;
  }

  /** Like `submit`, but returns undefined for a request that cannot be decoded. */
  trySubmit(type: number, bytes: Uint8Array, caller: RequestCaller = {}): Prepared | undefined {
    return this.#prepare(new Reader(bytes), type, caller);
  }

  #prepare(
    reader: Reader,
    type: number,
    { sessionId = 1n, authInfo = [localIpId] }: RequestCaller,
  ): Prepared | undefined {
    const prepared = this.prepare.prepare({ sessionId, cxid: this.#zxid, type, authInfo, reader }, ++this.timeMs);
    if (prepared !== undefined) this.#outstanding.push(prepared);
    return prepared;
  }

  /** Applies outstanding transactions, oldest first. */
  apply(count: number = this.#outstanding.length): TxnResult[] {
    return this.#outstanding.splice(0, count).map(({ txn, hints }) => {
      const result = this.tree.apply(txn, hints);
      this.prepare.applied(txn.header.zxid);
      return result;
    });
  }

  /** Applies a transaction that another leader has prepared. Nothing may be outstanding. */
  replay(body: TxnBody): void {
    const header = { clientId: 1n, cxid: 0, zxid: ++this.#zxid, time: ++this.timeMs, type: body.type };
    this.tree.apply({ header, body, digest: null });
  }

  /** Prepares a request after all outstanding ones, and returns its ErrorCode. */
  errorCodeOf(type: number, fields: Fields, caller: RequestCaller = {}): number {
    return this.submit(type, encodeRequest(type, fields), caller).err;
  }

  /** Prepares and applies a request. @throws if the request is rejected */
  execute(type: number, fields: Fields, caller: RequestCaller = {}): TxnResult {
    const errorCodeOf = this.errorCodeOf(type, fields, caller);
    if (errorCodeOf !== ErrorCode.OK) throw new Error(`refused with ${errorCodeOf}: ${type} ${fields["path"]}`);
    return this.apply().at(-1) as TxnResult;
  }
}
