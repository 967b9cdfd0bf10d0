import type { ClientOptions, Clock } from "@vivarium/client";
import type { NetworkProfile } from "@vivarium/test-support/load";
import { FaultyProcess, packetsOf } from "./sweep/faulty-process.ts";

type Network = NonNullable<ClientOptions["network"]>;
export type Route = ReturnType<NetworkProfile["route"]>;

/** Returns a network whose connections have the delay and bandwidth of `route` in each direction. */
export function distantNetwork(network: Network, clock: Clock, route: Route): Network {
  return {
    connect(target) {
      const connection = network.connect(target);
      const write = connection.write.bind(connection);
      const send = delayed(clock, route, write);
      connection.write = (bytes) => {
        send(bytes);
        return true;
      };
      let deliver = connection.onData;
      const receive = delayed(clock, route, (bytes) => {
        if (connection.isClosed !== true) deliver(bytes);
      });
      return Object.defineProperty(connection, "onData", {
        get: () => receive,
        set: (handler: typeof deliver) => {
          deliver = handler;
        },
      });
    },
  };
}

/** Returns the clock and the network of a process that reaches the server over `route`. */
export function distantProcess({ clock, network }: { clock: Clock; network: Network }, route: Route): FaultyProcess {
  return new FaultyProcess({ clock, network: distantNetwork(network, clock, route) });
}

/** Returns a function that passes bytes to `deliver` in order, once they have queued for the route and crossed it. */
function delayed(clock: Clock, route: Route, deliver: (bytes: Uint8Array) => void): (bytes: Uint8Array) => void {
  const inFlight: Uint8Array[] = [];
  let departureMs = 0;
  const transmit = (bytes: Uint8Array): void => {
    // A test can change the bandwidth at any time.
    const { delayMs, bytesPerMs = Number.POSITIVE_INFINITY } = route;
    const nowMs = clock.monotonicMs();
    departureMs = Math.max(nowMs, departureMs) + bytes.length / bytesPerMs;
    inFlight.push(Buffer.from(bytes));
    clock.setTimer(departureMs - nowMs + delayMs, () => deliver(inFlight.shift() as Uint8Array));
  };
  // On a slow route, the first packets of a large write arrive long before the last ones.
  return route.bytesPerMs === undefined ? transmit : (bytes) => packetsOf(bytes).forEach(transmit);
}
