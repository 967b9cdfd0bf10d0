import type { Connection, Network } from "@vivarium/core/runtime";
import type { Regression } from "../measured-cluster.ts";

const noop = (): void => {};

/** Adds work to every transaction that the server applies. */
const forEachWrite =
  (act: (ports: Parameters<Regression>[0]) => () => void): Regression =>
  (ports) => ({ ...ports, onApplied: act(ports) });

/** Keeps the latest closure reachable, so that V8 cannot optimize the allocation away. */
let kept: () => unknown = noop;

/** Small performance regressions that the budget check must detect. */
export const regressions = {
  none: (ports) => ports,
  "copies its input": (ports) => ({ ...ports, network: copying(ports.network) }),
  "a closure per write": forEachWrite(() => {
    let count = 0;
    return () => {
      const number = count++;
      kept = () => number + Number(kept === noop);
    };
  }),
  "a deferred callback per write": forEachWrite(
    ({ clock }) =>
      () =>
        clock?.defer(noop),
  ),
  "a timer per write": forEachWrite(
    ({ clock }) =>
      () =>
        clock?.setTimer(1000, noop).cancel(),
  ),
  "syncs twice": (ports) => {
    const { disk } = ports;
    if (disk === undefined) return ports;
    const open: typeof disk.open = async (path, mode) => {
      const file = await disk.open(path, mode);
      const writeDurably: typeof file.writeDurably = async (bytes, position) => {
        await file.writeDurably(bytes, position);
        await file.datasync();
      };
      return { ...file, writeDurably };
    };
    return { ...ports, disk: { ...disk, open } };
  },
} satisfies Record<string, Regression>;

export type RegressionName = keyof typeof regressions;

function copying(network: Network | undefined): Network {
  if (network === undefined) throw new Error("the environment has no network to wrap");
  const worse = (connection: Connection): void => {
    const { onData } = connection;
    connection.onData = (chunk) => onData(chunk.slice());
  };
  return {
    connect: (options) => network.connect(options),
    listen: (options, onConnection) =>
      network.listen(options, (connection) => {
        onConnection(connection);
        worse(connection);
      }),
  };
}
