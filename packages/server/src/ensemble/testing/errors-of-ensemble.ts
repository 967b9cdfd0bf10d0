import { create } from "@vivarium/test-support";
import { Ensemble } from "./ensemble.ts";

/** Starts an ensemble, writes to it, and returns the errors with which its members have stopped. */
export async function errorsOfEnsemble(): Promise<string> {
  const ensemble = new Ensemble({ latencyMs: 1 });
  for (const member of ensemble.members) await member.start();
  await ensemble.run(1000);
  for (const member of ensemble.followers) {
    const client = await ensemble.connect(member);
    await client.handshake({});
    await ensemble.run(400);
    if (!client.isClosed) client.sendBatch(create("/a"), create("/b"));
    await ensemble.run(400);
  }
  await ensemble.end();
  return ensemble.members.flatMap(({ logs }) => logs.records.map(({ fields }) => fields["error"] ?? "")).join("");
}
