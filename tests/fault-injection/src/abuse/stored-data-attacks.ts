/** Attacks that store costly data, and then read it in every way that the server offers. */
import { execFile } from "node:child_process";
import process from "node:process";
import { ErrorCode, OpCode } from "@vivarium/core/protocol";
import {
  alone,
  closeSession,
  create,
  createBody,
  exists,
  multi,
  ping,
  remove,
  removeRecursive,
} from "@vivarium/test-support";
import { CheckingClient, COMMAND } from "@vivarium/test-support/processes";
import { type Attack, type Attacker, times, untilEvent } from "./attacker.ts";
import { runOperations } from "./every-operation.ts";
import { runAdminCommands, runRoutes } from "./every-route.ts";
import { ROOT, STORED_DATA, type Stored, type StoredNode } from "./stored-data.ts";
import { expectOk } from "./well-behaved-clients.ts";

const FOUR_LETTER_WORDS = "conf cons crst dirs dump envi gtmk hash isro mntr ruok srst srvr stat wchc wchp wchs";
const BATCH_BYTES = 200_000;
const DOCTOR_DEADLINE_MS = 120_000;
/** Healthy, problems found, and some checks could not run. */
const DOCTOR_EXIT_CODES: readonly unknown[] = [0, 1, 5];

/** Each reader is an attack of its own, because some of them change the data. */
const READERS: Readonly<Record<string, (attacker: Attacker, stored: Stored) => Promise<void>>> = {
  operations: runOperations,
  routes: runRoutes,
  commands: runCommands,
};

export function storedDataAttacks(): Attack[] {
  return Object.entries(STORED_DATA).flatMap(([data, nodesOf]) =>
    Object.entries(READERS).map(([reader, read]) => ({
      name: `${data}, read by ${reader}`,
      holdMs: 0,
      async round(attacker: Attacker) {
        const nodes = nodesOf();
        const owner = await CheckingClient.connect({ port: attacker.target.port });
        attacker.connections++;
        const pings = setInterval(() => owner.send(ping).catch(() => {}), 2000);
        try {
          attacker.step("storing");
          await store(owner, nodes);
          const paths = [ROOT, ...nodes.filter(({ isRead }) => isRead).map(({ path }) => path)];
          await read(attacker, { paths, nodes, owner });
          attacker.step("closeSession of the owner");
          await owner.send(closeSession);
          attacker.step("deleting");
          await deleteAll(attacker.target.port, nodes);
        } finally {
          clearInterval(pings);
          owner.destroy();
        }
      },
    })),
  );
}

async function store(client: CheckingClient, nodes: readonly StoredNode[]): Promise<void> {
  await expectOk(client, create(ROOT));
  let batch: StoredNode[] = [];
  let bytes = 0;
  const flush = async () => {
    const last = batch.at(-1);
    if (last === undefined) return;
    await expectOk(client, multi(...batch.map((node) => ({ type: OpCode.create, ...createBody(node.path, node) }))));
    // The reply to a multi that has failed has no error code.
    await expectOk(client, exists(last.path));
    [batch, bytes] = [[], 0];
  };
  for (const node of nodes) {
    const nodeBytes = 50 + node.path.length + (node.data?.length ?? 0) + 30 * (node.acl?.length ?? 0);
    if (bytes + nodeBytes > BATCH_BYTES) await flush();
    batch.push(node);
    bytes += nodeBytes;
  }
  await flush();
}

async function deleteAll(port: number, nodes: readonly StoredNode[]): Promise<void> {
  const client = await CheckingClient.connect({ port });
  const removeRoot = async () => {
    const { err } = await client.send(alone(removeRecursive(ROOT)));
    return err === ErrorCode.OK || err === ErrorCode.NONODE;
  };
  const removeEach = (some: readonly StoredNode[]) =>
    Promise.all(some.toReversed().map(({ path }) => client.send(remove(path))));
  try {
    await removeEach(nodes.filter(({ path }) => !path.startsWith(ROOT)));
    if (await removeRoot()) return;
    // The subtree is too large for one transaction.
    await removeEach(nodes);
    if (!(await removeRoot())) throw new Error(`cannot delete ${ROOT}`);
  } finally {
    client.destroy();
  }
}

/** Runs the admin commands, the four-letter words and `vivarium doctor`, while the paths are watched. */
async function runCommands(attacker: Attacker, { paths, owner }: Stored): Promise<void> {
  const { port } = attacker.target;
  for (const path of paths) await expectOk(owner, exists(path, true));
  await runAdminCommands(attacker, paths);
  for (const word of FOUR_LETTER_WORDS.split(" ")) {
    attacker.step(word);
    await Promise.all(times(4, () => untilEvent(attacker.send(port, word).resume())));
  }
  attacker.step("doctor");
  const args = ["--max-old-space-size=512", COMMAND, "doctor", "--server", `127.0.0.1:${port}`, "--timeout", "60000"];
  const options = { timeout: DOCTOR_DEADLINE_MS, killSignal: "SIGKILL" } as const;
  await new Promise<void>((resolve, reject) => {
    execFile(process.execPath, args, options, (error, _, stderr) => {
      if (DOCTOR_EXIT_CODES.includes(error === null ? 0 : error.code) && !/^\s+at /m.test(stderr)) resolve();
      else reject(new Error(`doctor failed (${error?.code ?? error?.signal}): ${stderr.slice(-1000)}`));
    });
  });
}
