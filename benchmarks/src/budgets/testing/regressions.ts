import type { Connection, Network } from "@vivarium/core/runtime";
import type { Regression } from "../measured-cluster.ts";

const noop = (): void => {};

/** Adds work to every transaction that the server applies. */
const forEachWrite =
  (act: (environment: Parameters<Regression>[0]) => () => void): Regression =>
  (environment) => ({ ...environment, onApplied: act(environment) });

/** Keeps the latest closure reachable, so that V8 cannot optimize the allocation away. */
let retainedClosure: () => unknown = noop;

/** Small performance regressions that the budget check must detect. */
export const regressions = {
  none: (environment) => environment,
  "copies its input": (environment) => ({ ...environment, network: withInputCopies(environment.network) }),
  "a closure per write": forEachWrite(() => {
    let count = 0;
    return () => {
      const number = count++;
      retainedClosure = () => number + Number(retainedClosure === noop);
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
  "syncs twice": (environment) => {
    const { disk } = environment;
    if (disk === undefined) return environment;
    const open: typeof disk.open = async (path, mode) => {
      const file = await disk.open(path, mode);
      const writeDurably: typeof file.writeDurably = async (bytes, position) => {
        await file.writeDurably(bytes, position);
        await file.datasync();
      };
      return { ...file, writeDurably };
    };
    return { ...environment, disk: { ...disk, open } };
  },
} satisfies Record<string, Regression>;

export type RegressionName = keyof typeof regressions;

function withInputCopies(network: Network | undefined): Network {
  if (network === undefined) throw new Error("the environment has no network to wrap");
  const addInputCopy = (connection: Connection): void => {
    const { onData } = connection;
    connection.onData = (chunk) => onData(chunk.slice());
  };
  return {
    connect: (options) => network.connect(options),
    listen: (options, onConnection) =>
      network.listen(options, (connection) => {
        onConnection(connection);
        addInputCopy(connection);
      }),
  };
}
