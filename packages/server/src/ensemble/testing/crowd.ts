import { ping, RawClient } from "@vivarium/test-support";
import type { Ensemble } from "./ensemble.ts";
import { CLIENT_PORT, type Member } from "./member.ts";

const HOST = "10.0.9.8";
const SESSION_TIMEOUT_MS = 30_000;
const RETRY_MS = 50;

/** Idle clients that ping, and resume their sessions on the next member when their connections close. */
export class Crowd {
  /** Each loss of a connection that had a session. */
  readonly disconnections: { readonly from: Member; readonly atMs: number }[] = [];
  expiredSessions = 0;
  readonly #ensemble: Ensemble;
  readonly #connected = new Map<RawClient, Member>();

  constructor(ensemble: Ensemble) {
    this.#ensemble = ensemble;
    this.#schedulePings();
  }

  /** The number of clients that have a session on a member, or on any. */
  count(member?: Member): number {
    return [...this.#connected].filter(
      ([{ connectResponse }, at]) => connectResponse !== undefined && at === (member ?? at),
    ).length;
  }

  async add(member: Member, count: number): Promise<void> {
    const expected = this.count() + count;
    for (let index = 0; index < count; index++) this.#connect(member, undefined);
    await this.#ensemble.until("the clients have their sessions", () => this.count() === expected);
  }

  #schedulePings(): void {
    const sendPings = (): void => {
      for (const client of this.#connected.keys()) if (client.connectResponse !== undefined) client.send(ping);
      this.#schedulePings();
    };
    this.#ensemble.clock.setTimer(SESSION_TIMEOUT_MS / 3, sendPings);
  }

  #connect(member: Member, session: RawClient["session"] | undefined): void {
    const { clock, network, members } = this.#ensemble;
    const connection = network.host(HOST).connect({ host: member.host, port: CLIENT_PORT });
    const client = new RawClient(connection);
    client.onPacket = () => {};
    this.#connected.set(client, member);
    connection.onClose = () => {
      this.#connected.delete(client);
      const response = client.connectResponse;
      if (response?.timeOut === 0) return void this.expiredSessions++;
      if (response !== undefined) this.disconnections.push({ from: member, atMs: clock.monotonicMs() });
      const next = this.#ensemble.member((member.id % members.length) + 1);
      const resume = (): void => this.#connect(next, response === undefined ? session : client.session);
      clock.setTimer(RETRY_MS, resume);
    };
    client.sendConnectRequest({ timeOut: SESSION_TIMEOUT_MS, ...session });
  }
}
