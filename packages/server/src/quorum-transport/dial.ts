/** Dials one server at all its addresses at once; the first that is ready to talk is taken, the others are hung up. */
import { formatHostAndPort, type HostAndPort, type MemberAddress } from "@vivarium/core/protocol";
import {
  type Clock,
  type Connection,
  type Handshake,
  type Network,
  plainHandshake,
  type Timer,
} from "@vivarium/core/runtime";

export interface DialOptions {
  network: Network;
  /** At least one. Names are looked up now, so that a server may have moved since the last time. */
  addresses: readonly HostAndPort[];
  timeoutMs: number;
  /**
   * Opens another connection at this interval to an address that has not answered, and keeps the earlier ones. TCP
   * retransmits a lost SYN with exponential backoff, so a single attempt can miss a healed partition by many seconds.
   */
  redial?: { readonly clock: Clock; readonly intervalMs: number };
  /** What comes before the protocol. Default: nothing. */
  handshake?: Handshake;
  /** See the same of the network. */
  lendsInput?: boolean;
  /** Within this call the connection's callbacks are set. */
  onConnect: (connection: Connection) => void;
  /** No address answered. */
  onFail: (problem: string) => void;
}

export interface Dial {
  /** Neither callback is called any more. */
  cancel(): void;
}

/** Never calls back within this call. */
export function dial(options: DialOptions): Dial {
  const { network, addresses, timeoutMs, redial, lendsInput = false, handshake = plainHandshake } = options;
  const waiting = new Map<Connection, HostAndPort>();
  const problems: string[] = [];
  /** Addresses that have neither accepted a connection nor failed. */
  const silent = new Set(addresses);
  let timer: Timer | undefined;
  const drop = (connection: Connection): void => {
    waiting.delete(connection);
    connection.onConnect = connection.onClose = () => {};
    connection.destroy();
  };
  const hangUp = (): void => {
    timer?.cancel();
    for (const connection of [...waiting.keys()]) drop(connection);
  };
  const dropOthers = (address: HostAndPort, kept: Connection): void => {
    silent.delete(address);
    for (const [other, itsAddress] of [...waiting]) if (other !== kept && itsAddress === address) drop(other);
  };
  const connect = (address: HostAndPort): void => {
    const connection = network.connect({ ...address, timeoutMs, lendsInput });
    waiting.set(connection, address);
    connection.onConnect = () => {
      dropOthers(address, connection);
      handshake.dial(connection, address.host, () => {
        waiting.delete(connection);
        hangUp();
        connection.onClose = () => {};
        options.onConnect(connection);
      });
    };
    connection.onClose = (error) => {
      dropOthers(address, connection);
      waiting.delete(connection);
      problems.push(`${formatHostAndPort(address)}: ${error?.message ?? "closed at once"}`);
      if (waiting.size > 0) return;
      timer?.cancel();
      options.onFail(problems.join("; "));
    };
  };
  const connectToSilent = (): void => {
    for (const address of silent) connect(address);
    if (silent.size > 0) timer = redial?.clock.setTimer(redial.intervalMs, connectToSilent);
  };
  connectToSilent();
  return { cancel: hangUp };
}

/** The other end, as log lines show it. */
export function remoteEnd({ remoteAddress, remotePort }: Connection): string {
  return formatHostAndPort({ host: remoteAddress, port: remotePort });
}

export function quorumAddresses(addresses: readonly MemberAddress[]): HostAndPort[] {
  return addresses.map(({ host, quorumPort }) => ({ host, port: quorumPort }));
}

export function electionAddresses(addresses: readonly MemberAddress[]): HostAndPort[] {
  return addresses.map(({ host, electionPort }) => ({ host, port: electionPort }));
}
