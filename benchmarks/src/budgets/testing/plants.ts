import type { Connection, Network } from "@vivarium/core/runtime";
import type { Plant } from "../stage.ts";

const nothing = (): void => {};

/** Adds work to every transaction that the server applies. */
const forEachWrite =
  (act: (ports: Parameters<Plant>[0]) => () => void): Plant =>
  (ports) => ({ ...ports, onApplied: act(ports) });

/** Keeps the latest closure reachable, so that V8 cannot optimize the allocation away. */
let kept: () => unknown = nothing;

/** Small performance regressions that the budget check must detect. */
export const plants = {
  none: (ports) => ports,
  "copies what arrives": (ports) => ({ ...ports, network: copying(ports.network) }),
  "a closure per write": forEachWrite(() => {
    let count = 0;
    return () => {
      const number = count++;
      kept = () => number + Number(kept === nothing);
    };
  }),
  "another turn per write": forEachWrite(
    ({ clock }) =>
      () =>
        clock?.defer(nothing),
  ),
  "a timer per write": forEachWrite(
    ({ clock }) =>
      () =>
        clock?.setTimer(1000, nothing).cancel(),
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
} satisfies Record<string, Plant>;

export type PlantName = keyof typeof plants;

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
