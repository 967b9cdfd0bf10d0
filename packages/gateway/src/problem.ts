/**
 * Error responses as problem details (RFC 9457). Each ZooKeeper error code maps to one HTTP status, and the body also
 * carries the code.
 */

import { STATUS_CODES } from "node:http";
import { ErrorCode } from "@vivarium/client";
import { ABORTED } from "@vivarium/client/internal";
import { adviceFor } from "@vivarium/core/base";
import { ZooKeeperError } from "@vivarium/core/protocol";
import { RecipeError } from "@vivarium/recipes";
import type { ReplyHeaders } from "./reply.ts";

export interface ProblemExtras {
  /** Extension members of the JSON body. */
  readonly members?: Readonly<Record<string, unknown>>;
  readonly headers?: Readonly<Record<string, string>>;
}

/** An error that becomes the HTTP response when a handler throws it. */
export class Problem extends Error {
  override readonly name = "Problem";
  readonly status: number;
  readonly extras: ProblemExtras;

  constructor(status: number, detail: string, extras: ProblemExtras = {}) {
    super(detail);
    this.status = status;
    this.extras = extras;
  }

  toReply(): { status: number; headers: ReplyHeaders; body: string } {
    const { members, headers } = this.extras;
    const body = { title: STATUS_CODES[this.status], status: this.status, detail: this.message, ...members };
    return {
      body: JSON.stringify(body),
      status: this.status,
      headers: { "content-type": "application/problem+json", "cache-control": "no-store", ...headers },
    };
  }

  /** For the cases in which Hono writes the response. */
  toResponse(): Response {
    const { body, ...init } = this.toReply();
    return new Response(body, init);
  }
}

const statuses = new Map<number, number>([
  [ErrorCode.NONODE, 404],
  [ErrorCode.NOAUTH, 403],
  [ErrorCode.AUTHFAILED, 401],
  [ErrorCode.BADVERSION, 412],
  [ErrorCode.NODEEXISTS, 409],
  [ErrorCode.NOTEMPTY, 409],
  [ErrorCode.NOCHILDRENFOREPHEMERALS, 409],
  [ErrorCode.BADARGUMENTS, 400],
  [ErrorCode.INVALIDACL, 422],
  [ErrorCode.SESSIONCLOSEDREQUIRESASLAUTH, 401],
  [ErrorCode.RECONFIGDISABLED, 409],
  [ErrorCode.RECONFIGINPROGRESS, 409],
  [ErrorCode.NEWCONFIGNOQUORUM, 409],
  [ErrorCode.QUOTAEXCEEDED, 507],
  [ErrorCode.UNIMPLEMENTED, 501],
  [ErrorCode.THROTTLEDOP, 503],
  [ErrorCode.CONNECTIONLOSS, 503],
  [ErrorCode.SESSIONEXPIRED, 503],
  [ErrorCode.SESSIONMOVED, 503],
  [ErrorCode.NOTREADONLY, 503],
  [ErrorCode.OPERATIONTIMEOUT, 504],
  [ErrorCode.REQUESTTIMEOUT, 504],
  [ABORTED, 504],
]);
/** The status for any other ZooKeeper error: the upstream server failed. */
const BAD_GATEWAY = 502;

const codeNames = new Map<number, string>(
  Object.entries({ ...ErrorCode, ABORTED }).map(([name, code]) => [code, name]),
);

function statusOf(code: number): number {
  return statuses.get(code) ?? BAD_GATEWAY;
}

/** Converts a ZooKeeper or recipe error to a problem. Returns undefined for any other error, which indicates a bug. */
export function problemOf(error: unknown): Problem | undefined {
  if (error instanceof Problem) return error;
  // A znode is not in the state that the recipe expects. The message names the znode.
  if (error instanceof RecipeError)
    return new Problem(409, `${adviceFor("rest", error.message)}.`, { members: { path: error.path } });
  if (!(error instanceof ZooKeeperError)) return undefined;
  const { code, path } = error;
  const message = adviceFor("rest", error.message);
  const { index, mayHaveHappened } = error as { index?: number; mayHaveHappened?: boolean };
  const members = {
    code: codeNames.get(code) ?? String(code),
    ...(path === undefined ? {} : { path }),
    ...(index === undefined ? {} : { index }),
    ...(mayHaveHappened === true ? { mayHaveHappened } : {}),
  };
  const status = statusOf(code);
  return new Problem(status, message, { members, ...(status === 503 ? { headers: { "retry-after": "1" } } : {}) });
}
