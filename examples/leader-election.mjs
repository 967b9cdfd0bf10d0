// Leader election without the recipes package. The candidate with the lowest sequence number is the leader. Every other
// candidate watches only its predecessor.
import { CreateMode, connect } from "@vivarium/client";
import { runIfMain } from "./lib/run-if-main.mjs";

const sequence = (name) => name.slice(-10);

/**
 * Joins the election and resolves with this candidate's path once it is the leader. Throws if the candidate's node
 * disappears, because its session ended or another client deleted it.
 * @param {import("@vivarium/client").ZooKeeper} zk
 */
export async function campaign(zk, election, name) {
  await zk.ensurePath(election);
  // With `protected`, a lost response makes the client look for the node instead of creating a second one.
  const { path } = await zk.create(`${election}/candidate-`, name, {
    mode: CreateMode.EPHEMERAL_SEQUENTIAL,
    protected: true,
  });
  const own = path.slice(election.length + 1);
  for (;;) {
    const { children } = await zk.getChildren(election);
    if (!children.includes(own)) throw new Error(`candidate node ${path} no longer exists`);
    const before = children.filter((child) => sequence(child) < sequence(own));
    if (before.length === 0) return path;
    const predecessor = before.sort((a, b) => sequence(a).localeCompare(sequence(b))).at(-1);
    await new Promise((resolve, reject) => {
      // The watch also fires when the session ends. The next iteration then throws.
      zk.exists(`${election}/${predecessor}`, { watch: resolve }).then((stat) => stat ?? resolve(null), reject);
    });
  }
}

/**
 * Calls `stop` as soon as the session may have expired. A leader must not wait for the server to confirm that.
 * @param {import("@vivarium/client").ZooKeeper} zk
 */
export function onPossibleLoss(zk, stop) {
  return zk.onSessionEvent((event) => {
    if (event.type === "maybeExpired" || event.type === "expired" || event.type === "closed") stop();
  });
}

export async function leaderElection(servers, print = console.log) {
  // A candidacy ends with its session, so the candidates do not start a new one.
  const clients = await Promise.all([0, 1, 2].map(() => connect(servers, { renewSession: false })));
  const observer = await connect(servers);
  const leaders = [];
  try {
    await Promise.all(
      clients.map(async (zk, i) => {
        await campaign(zk, "/election", `candidate ${i}`);
        leaders.push(i);
        print(`candidate ${i} leads`);
        onPossibleLoss(zk, () => print(`candidate ${i} stops`));
        // Closing the session deletes the ephemeral node, which gives up leadership.
        await zk.close();
      }),
    );
    return leaders;
  } finally {
    await Promise.all(clients.map((zk) => zk.close()));
    await observer.deleteSubtree("/election");
    await observer.close();
  }
}

await runIfMain(import.meta.url, leaderElection);
