import type { ClientOptions, Clock } from "@vivarium/client";
import type { NetworkProfile } from "@vivarium/test-support/load";

type Network = NonNullable<ClientOptions["network"]>;
type Route = ReturnType<NetworkProfile["route"]>;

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

/** Returns a function that passes bytes to `deliver` in order, once they have queued for the route and crossed it. */
function delayed(clock: Clock, route: Route, deliver: (bytes: Uint8Array) => void): (bytes: Uint8Array) => void {
  const { delayMs, bytesPerMs = Number.POSITIVE_INFINITY } = route;
  const inFlight: Uint8Array[] = [];
  let departureMs = 0;
  return (bytes) => {
    const nowMs = clock.monotonicMs();
    departureMs = Math.max(nowMs, departureMs) + bytes.length / bytesPerMs;
    inFlight.push(Buffer.from(bytes));
    clock.setTimer(departureMs - nowMs + delayMs, () => deliver(inFlight.shift() as Uint8Array));
  };
}
