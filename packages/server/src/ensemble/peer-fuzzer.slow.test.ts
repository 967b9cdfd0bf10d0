import { test } from "node:test";
import { PEER_ROLES, PeerFuzzer } from "./testing/peer-fuzzer.ts";

const SEEDS = Number(process.env["PEER_SEEDS"] ?? 60);
const FIRST_SEED = Number(process.env["PEER_FIRST_SEED"] ?? 1);

for (const role of PEER_ROLES) {
  test(`invalid input from a ${role} causes no internal error: ${SEEDS} seeds`, async () => {
    for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
      await new PeerFuzzer(seed).run(role).catch((cause: unknown) => {
        throw new Error(`seed ${seed} (PEER_FIRST_SEED=${seed} PEER_SEEDS=1 repeats it)`, { cause });
      });
    }
  });
}
