/**
 * Somebody else who speaks for a client's session on another server, and counts xids from 1 as the client once did: kazoo
 * does the same when its connection breaks. What it asks for is like nothing that anybody else asks for, so that each
 * reply shows whose it is. @see checkDoubles
 */
import { encode } from "@vivarium/core/jute";
import { CreateRequest, ErrorCode, OPEN_ACL_UNSAFE, OpCode, sessionPassword } from "@vivarium/core/protocol";
import { RawClient, type Reply, type Request, raw, remove, setData } from "@vivarium/test-support";
import { CLIENT_PORT } from "../ensemble/zoo-cfg.ts";
import type { Dice } from "../world/dice.ts";
import { Machine } from "../world/machine.ts";
import type { World } from "../world/world.ts";

/** What doubles create, and nobody else. */
export const DOUBLE_PREFIX = "/double-";

interface Ask {
  readonly request: Request;
  /** The path of the node that this makes; null for what must be refused. */
  readonly creates: string | null;
  readonly err: number;
}

const BURST = 12;

export class SessionDouble {
  readonly name: string;
  readonly #machine: Machine;
  readonly #client: RawClient;
  readonly #asked = new Map<number, Ask>();

  constructor(options: {
    world: World;
    dice: Dice;
    number: number;
    host: string;
    sessionId: bigint;
    timeoutMs: number;
    /** What it calls its first request. */
    firstXid: number;
  }) {
    const { world, dice, number, host, sessionId, timeoutMs, firstXid } = options;
    this.name = `d${number}`;
    const address = `10.1.${number >> 8}.${number & 0xff}`;
    this.#machine = new Machine(world, { name: this.name, address, clockRate: 1 });
    this.#machine.boot();
    this.#client = new RawClient(this.#machine.network.connect({ host, port: CLIENT_PORT }));
    this.#client.sendHello({ sessionId, passwd: sessionPassword(sessionId), timeOut: timeoutMs });
    for (let xid = firstXid; xid < firstXid + BURST; xid++) {
      const ask = drawAsk(dice, `${DOUBLE_PREFIX}${number}-${xid}`);
      this.#asked.set(xid, ask);
      this.#client.send(ask.request, xid);
    }
  }

  get answers(): readonly { readonly ask: Ask; readonly reply: Reply }[] {
    return this.#client.replies.flatMap((reply) => {
      const ask = this.#asked.get(reply.xid);
      return ask === undefined ? [] : [{ ask, reply }];
    });
  }

  /** Its process ends, and its connection with it. */
  end(): void {
    this.#machine.kill();
  }
}

function drawAsk(dice: Dice, path: string): Ask {
  const choices: readonly Ask[] = [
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
      request: remove("/nobody"),
      creates: null,
      err: ErrorCode.NONODE,
    },
  ];
  return dice.pick(choices);
}
