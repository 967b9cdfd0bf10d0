import { errorMessage } from "@vivarium/core/base";
import type { Network } from "@vivarium/core/runtime";
import { makeNode, removeTree } from "./bulk.ts";
import { type Address, LoadSession } from "./session.ts";
import type { Arena, Figure, Workload } from "./workload.ts";

export interface RunOptions extends Pick<Arena, "network" | "hosts" | "settings" | "signal" | "onRemark"> {
  readonly process?: Arena["process"];
  /** The parent of all nodes that the workloads create. It is created at the start and deleted at the end. */
  readonly root: string;
  readonly workloads: readonly Workload[];
  /** Reports the current workload, its current activity, and the completed fraction of the entire run. */
  readonly onProgress: (workload: Workload, doing: string, share: number) => void;
  readonly onFigures?: (workload: Workload, figures: readonly Figure[]) => void;
}

/**
 * Runs workloads in sequence, each under a separate node. Deletes all created nodes afterwards, even after a failure.
 *
 * @throws the first error of a workload, or the signal's reason, after the cleanup
 */
export async function runWorkloads(options: RunOptions): Promise<Figure[]> {
  const { network, hosts, root, workloads, onProgress, onFigures = () => {} } = options;
  const figures: Figure[] = [];
  await withSession(network, hosts, (session) => makeNode(session, root));
  try {
    for (const [index, workload] of workloads.entries()) {
      const own = `${root}/${workload.name}`;
      const found = await withSession(network, hosts, async (control) => {
        await makeNode(control, own);
        const { settings, signal, process, onRemark } = options;
        return workload.run({
          network,
          hosts,
          settings,
          signal,
          control,
          onRemark,
          root: own,
          ...(process === undefined ? {} : { process }),
          onProgress: (doing, share) => onProgress(workload, doing, (index + share) / workloads.length),
        });
      });
      figures.push(...found);
      onFigures(workload, found);
      await withSession(network, hosts, (session) => removeTree(session, own));
    }
  } finally {
    await remove(options);
  }
  return figures;
}

/** Deletes the root node. Uses a new session, because the previous one may have been lost. */
async function remove({ network, hosts, root }: RunOptions): Promise<void> {
  try {
    await withSession(network, hosts, (session) => removeTree(session, root));
  } catch (cause) {
    throw new Error(`could not delete ${root}; remove it manually with: vivarium shell deleteall ${root}`, { cause });
  }
}

/** Opens a session with the first server that accepts one. */
async function openAny(network: Network, hosts: readonly Address[]): Promise<LoadSession> {
  const problems: string[] = [];
  for (const address of hosts) {
    try {
      return await LoadSession.open(network, address);
    } catch (error) {
      problems.push(`${address.host}:${address.port}: ${errorMessage(error)}`);
    }
  }
  throw new Error(`could not open a session with any server (${problems.join("; ")})`);
}

async function withSession<T>(
  network: Network,
  hosts: readonly Address[],
  work: (session: LoadSession) => Promise<T>,
): Promise<T> {
  const session = await openAny(network, hosts);
  try {
    return await work(session);
  } finally {
    await session.close();
  }
}
