import { LeaderLatch } from "@vivarium/recipes";

/** Joins the leader election, and returns one replica of the service. */
export async function startReporter(zk, name, log = (_message) => {}) {
  await zk.ensurePath("/report");
  const latch = new LeaderLatch(zk, "/leader", { holder: name });
  latch.onChange((leadership) =>
    log(`${name} is ${leadership === null ? "no longer " : ""}the leader`),
  );
  await latch.start();

  return {
    status: () => ({ name, isLeader: latch.isLeader }),
    /** Writes the report only if this replica is the leader. */
    async writeReport() {
      await latch.leadership?.guard(
        (tx) => tx.setData("/report", `written by ${name}`),
        { timeoutMs: 1000 },
      );
    },
    close: () => latch.close(),
  };
}
