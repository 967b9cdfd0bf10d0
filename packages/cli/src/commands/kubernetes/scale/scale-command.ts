import { NodeClock } from "@vivarium/core/runtime";
import type { Invocation } from "../../../command-line.ts";
import { ExitCode } from "../../../exit-code.ts";
import { readIdentityWithDigest } from "../../client-options.ts";
import { readApi } from "../kubernetes-api.ts";
import { readRelease } from "../release.ts";
import { EnsembleAccess } from "./ensemble-access.ts";
import type { Phase } from "./planner.ts";
import { podLayout } from "./pod-layout.ts";
import { releaseStore } from "./release-store.ts";
import { runScaleJob } from "./scale-job.ts";

/** `vivarium kubernetes scale`: the hook Job that makes the membership match the release's size. */
export async function scaleCommand({ line, terminal }: Invocation): Promise<ExitCode> {
  const release = readRelease(line);
  const layout = podLayout(release);
  const clock = new NodeClock();
  const connect = async (): Promise<EnsembleAccess> => {
    const client = await readIdentityWithDigest(line);
    const requestTimeoutMs = line.number("request-timeout");
    return new EnsembleAccess({ layout, port: line.number("port"), client, clock, requestTimeoutMs });
  };
  const { isDone, message } = await runScaleJob({
    goal: {
      phase: line.value("phase") as Phase,
      target: { servers: line.number("servers"), observers: line.number("observers") },
      layout,
      dnsCacheMs: line.number("dns-cache") * 1000,
    },
    release: releaseStore(readApi(line), release),
    connect,
    clock,
    timeoutMs: line.number("timeout") * 1000,
    onProgress: (progress) => terminal.print(`${progress}\n`),
  });
  if (isDone) terminal.print(`Done. ${message}\n`);
  else terminal.printError(`vivarium kubernetes scale: ${message}\n`);
  return isDone ? ExitCode.ok : ExitCode.unexpected;
}
