import { dirname } from "node:path";
import { loadServers, recordThroughputAndCpu, warmUp } from "../load-server.ts";
import { fourLetterWord } from "../server-probes.ts";
import { halfTheRounds, inOrderOfRound, type RunContext, type Suite } from "../suite.ts";
import type { RunningServer } from "../target.ts";
import { withServer } from "../with-server.ts";
import { buildZkload, type Load, type LoadedServer } from "../zkload.ts";
import { oneInFlight } from "./connections.ts";
import { CLIENT_CERTIFICATE, withSecureServer } from "./tls.ts";

const reads = { ...oneInFlight, readPercent: 100 };

/** Compares two Vivarium servers that differ only in `ioThreads`. One is idle while the other is measured. */
export const ioThreads: Suite = {
  name: "io-threads",
  about: "ioThreads=1 against ioThreads=0: reads with 500 connections × 1 in flight, plaintext and TLS",
  roles: ["candidate"],
  rounds: halfTheRounds,
  async run(context) {
    await compare(context, { key: "plain", title: "plaintext", load: reads }, (threads, work) =>
      withServer(context, (server) => expectIoThreads(server, threads).then(() => work(server)), {
        ioThreads: threads,
      }),
    );
    const zkload = await buildZkload(dirname(context.zkload), "tls");
    const load = { ...reads, certificate: CLIENT_CERTIFICATE };
    await compare({ ...context, zkload }, { key: "tls", title: "TLS", load }, (threads, work) =>
      withSecureServer(context, (_, secure, plain) => expectIoThreads(plain, threads).then(() => work(secure)), {
        ioThreads: threads,
      }),
    );
  },
};

type WithThreads = (threads: number, work: (server: LoadedServer) => Promise<void>) => Promise<void>;

function compare(
  context: RunContext,
  { key, title, load }: { key: string; title: string; load: Omit<Load, "seconds"> },
  withThreads: WithThreads,
): Promise<void> {
  const { round, scale } = context;
  const measure = async (variants: readonly { threads: number; server: LoadedServer }[]) => {
    // Every load opens its own connections, and 500 TLS handshakes take several seconds.
    for (const { server } of variants) await warmUp(context, [server], { ...load, connections: 50 });
    for (const { threads, server } of [...inOrderOfRound(round, variants), ...inOrderOfRound(round + 1, variants)]) {
      const metric = { key: `io.${key}.${threads}`, title: `ioThreads=${threads}, ${title}: reads` };
      const result = await loadServers(context, metric.title, [server], { ...load, seconds: scale.seconds / 2 });
      recordThroughputAndCpu(context, metric, result);
    }
  };
  return withThreads(0, (off) =>
    withThreads(1, (on) => measure([off, on].map((server, threads) => ({ threads, server })))),
  );
}

/** Checks that the setting took effect, because a server only warns about a setting that it does not know. */
async function expectIoThreads({ port }: RunningServer, expected: number): Promise<void> {
  const actual = Number(/^zk_io_threads\s+(\d+)$/m.exec(await fourLetterWord(port, "mntr"))?.[1] ?? 0);
  if (actual !== expected) throw new Error(`the server has ${actual} I/O threads, expected ${expected}`);
}
