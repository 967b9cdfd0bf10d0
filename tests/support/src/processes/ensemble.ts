import { serverMode } from "./four-letter-word.ts";
import { type UntilOptions, until } from "./until.ts";

/**
 * The members of an ensemble on loopback, and their roles. A subclass configures and starts them: `ProcessEnsemble`
 * for Vivarium alone, and `MixedEnsemble` in tests/interop for Apache and Vivarium together.
 */
export abstract class Ensemble<Member extends { readonly port: number }> {
  /** The parent of the members' directories. */
  readonly directory: string;
  readonly #members = new Map<number, Member>();

  protected constructor(directory: string) {
    this.directory = directory;
  }

  protected add(id: number, member: Member): void {
    this.#members.set(id, member);
  }

  abstract get running(): readonly Member[];

  get members(): readonly Member[] {
    return [...this.#members.values()];
  }

  member(id: number): Member {
    const member = this.#members.get(id);
    if (member === undefined) throw new Error(`there is no server ${id}`);
    return member;
  }

  /** The connection string for these members. */
  hosts(...ids: number[]): string {
    return ids.map((id) => `127.0.0.1:${this.member(id).port}`).join();
  }

  /** The connection string for all members. */
  get connectString(): string {
    return this.hosts(...this.#members.keys());
  }

  /**
   * Waits until exactly one member reports that it is the leader, and returns it.
   *
   * @throws Error at the timeout.
   */
  leader(options?: UntilOptions): Promise<Member> {
    const onlyLeader = async () => {
      const [leader, ...others] = await this.#runningAs("leader");
      return others.length === 0 ? leader : undefined;
    };
    return until("one leader", onlyLeader, options);
  }

  /** Returns the running followers, excluding observers. */
  followers(): Promise<Member[]> {
    return this.#runningAs("follower");
  }

  async #runningAs(mode: string): Promise<Member[]> {
    const { running } = this;
    const modes = await Promise.all(running.map(({ port }) => serverMode(port)));
    return running.filter((_, at) => modes[at] === mode);
  }
}
