/** The `err` of a reply header. @see KeeperException.Code */
export const ErrorCode = {
  OK: 0,
  SYSTEMERROR: -1,
  RUNTIMEINCONSISTENCY: -2,
  DATAINCONSISTENCY: -3,
  CONNECTIONLOSS: -4,
  MARSHALLINGERROR: -5,
  UNIMPLEMENTED: -6,
  OPERATIONTIMEOUT: -7,
  BADARGUMENTS: -8,
  UNKNOWNSESSION: -12,
  NEWCONFIGNOQUORUM: -13,
  RECONFIGINPROGRESS: -14,
  APIERROR: -100,
  NONODE: -101,
  NOAUTH: -102,
  BADVERSION: -103,
  NOCHILDRENFOREPHEMERALS: -108,
  NODEEXISTS: -110,
  NOTEMPTY: -111,
  SESSIONEXPIRED: -112,
  INVALIDCALLBACK: -113,
  INVALIDACL: -114,
  AUTHFAILED: -115,
  SESSIONMOVED: -118,
  NOTREADONLY: -119,
  EPHEMERALONLOCALSESSION: -120,
  NOWATCHER: -121,
  REQUESTTIMEOUT: -122,
  RECONFIGDISABLED: -123,
  SESSIONCLOSEDREQUIRESASLAUTH: -124,
  QUOTAEXCEEDED: -125,
  THROTTLEDOP: -127,
} as const;
export type ErrorCode = (typeof ErrorCode)[keyof typeof ErrorCode];
export type ErrorName = keyof typeof ErrorCode;

const names = new Map<number, ErrorName>(Object.entries(ErrorCode).map(([name, code]) => [code, name as ErrorName]));

/** Returns the name of an error code, such as "NONODE", or "error -999" for an unknown code. */
export function errorName(code: number): string {
  return names.get(code) ?? `error ${code}`;
}

/** An error with a ZooKeeper error code. `code` is the `err` field of the reply header. */
export class ZooKeeperError extends Error {
  /** The class name. */
  override readonly name: string = "ZooKeeperError";
  /** The protocol's error code. See `ErrorCode`. */
  readonly code: number;
  /** The path of the failed operation, if it has one. */
  readonly path: string | undefined;

  constructor(code: number, path?: string) {
    super(path === undefined ? errorName(code) : `${errorName(code)} for ${path}`);
    this.code = code;
    this.path = path;
  }
}
