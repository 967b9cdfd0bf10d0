import { encode } from "@vivarium/core/jute";
import { CreateRequest, ErrorCode, OPEN_ACL_UNSAFE, OpCode, sessionPassword } from "@vivarium/core/protocol";
import { RawClient, type Reply, type Request, raw, remove, setData } from "@vivarium/test-support";
import { CLIENT_PORT } from "../ensemble/zoo-cfg.ts";
import { Machine } from "../environment/machine.ts";
import type { Rng } from "../environment/rng.ts";
import type { Simulation } from "../environment/simulation.ts";

/** The prefix of the nodes that only duplicate sessions create. */
export const DUPLICATE_PREFIX = "/double-";

interface Probe {
  readonly request: Request;
  /** The path of the node that the request creates. Null if the request must fail. */
  readonly creates: string | null;
  readonly err: number;
}

const BURST = 12;

/**
 * A second client that uses an existing session on another server, with xids that the original client has also used.
 * kazoo does the same when it reconnects. Its requests differ from all others, so each reply can be matched to its
 * request.
 *
 * @see checkDuplicateSessions
 */
export class DuplicateSession {
  readonly name: string;
  readonly #machine: Machine;
  readonly #client: RawClient;
  readonly #sent = new Map<number, Probe>();

  constructor(options: {
    sim: Simulation;
    rng: Rng;
    number: number;
    host: string;
    sessionId: bigint;
    timeoutMs: number;
    /** The xid of the first request. */
    firstXid: number;
  }) {
    const { sim, rng, number, host, sessionId, timeoutMs, firstXid } = options;
    this.name = `d${number}`;
    const address = `10.1.${number >> 8}.${number & 0xff}`;
    this.#machine = new Machine(sim, { name: this.name, address, clockRate: 1 });
    this.#machine.boot();
    this.#client = new RawClient(this.#machine.network.connect({ host, port: CLIENT_PORT }));
    this.#client.sendConnectRequest({ sessionId, passwd: sessionPassword(sessionId), timeOut: timeoutMs });
    for (let xid = firstXid; xid < firstXid + BURST; xid++) {
      const probe = drawProbe(rng, `${DUPLICATE_PREFIX}${number}-${xid}`);
      this.#sent.set(xid, probe);
      this.#client.send(probe.request, xid);
    }
  }

  get results(): readonly { readonly probe: Probe; readonly reply: Reply }[] {
    return this.#client.replies.flatMap((reply) => {
      const probe = this.#sent.get(reply.xid);
      return probe === undefined ? [] : [{ probe, reply }];
    });
  }

  /** Kills the process, which closes its connection. */
  end(): void {
    this.#machine.kill();
  }
}

function drawProbe(rng: Rng, path: string): Probe {
  const choices: readonly Probe[] = [
    {
      request: raw(OpCode.create2, encode(CreateRequest, { path, data: null, acl: OPEN_ACL_UNSAFE, flags: 0 })),
      creates: path,
      err: ErrorCode.OK,
    },
    {
      request: setData("/", "", 1 << 30),
      creates: null,
      err: ErrorCode.BADVERSION,
    },
    {
      request: remove("/absent"),
      creates: null,
      err: ErrorCode.NONODE,
    },
  ];
  return rng.pick(choices);
}
