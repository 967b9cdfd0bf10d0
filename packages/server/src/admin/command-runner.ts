import type { RunningServer } from "../service/index.ts";
import { authorize, type Caller, NOT_SERVING } from "./authorize.ts";
import { commandsByName } from "./commands/all-commands.ts";
import { type Answer, type Asked, refused } from "./commands/command.ts";
import { RateLimit } from "./rate-limit.ts";

export interface CommandRequest {
  /** Any of the command's names. */
  readonly name: string;
  readonly method: "GET" | "POST";
  readonly query: URLSearchParams;
  readonly body?: ReadableStream<Uint8Array> | null;
  readonly caller: Caller;
}

/** Looks up an admin command, authorizes its caller and runs it. The admin port and the gateway both go through here. */
export class CommandRunner {
  readonly #shared: Pick<Asked, "running" | "limits" | "traffic">;

  constructor(running: RunningServer, traffic: Asked["traffic"]) {
    const { adminIntervalMs } = running.facts().config;
    const limits = { snapshot: new RateLimit(adminIntervalMs / 1000), restore: new RateLimit(adminIntervalMs) };
    this.#shared = { running, limits, traffic };
  }

  async run({ name, method, query, body = null, caller }: CommandRequest): Promise<Answer> {
    const command = commandsByName.get(name);
    if (command === undefined) return refused(200, `Unknown command: ${name}`);
    const expected = command.method ?? "GET";
    if (method !== expected) return refused(405, `${name} requires the ${expected} method`);
    const facts = this.#shared.running.facts();
    const verdict = await authorize({ name, access: command.access }, caller, facts);
    if (!("ids" in verdict)) return verdict;
    const asked = { ...this.#shared, facts, query, body, caller: verdict };
    if (command.always) return { data: await command.run(asked) };
    const { server } = facts;
    if (server === null) return refused(200, NOT_SERVING);
    return "respond" in command ? command.respond(server, asked) : { data: await command.run(server, asked) };
  }
}
