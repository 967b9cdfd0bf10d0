import type { Figure } from "../../../packages/cli/dist/load-generator/index.js";
import type { Contender } from "./contender.ts";
import type { Part, Scale, Stage } from "./part.ts";
import { Progress } from "./progress.ts";
import type { ResultsCollector } from "./results.ts";

export interface Plan {
  readonly contenders: readonly Contender[];
  readonly common: Stage["common"];
  readonly parts: readonly Part[];
  readonly scale: Scale;
  /** Path of the zkload executable. */
  readonly zkload: string;
  readonly collector: ResultsCollector;
  /** Receives a progress line that replaces the previous one. */
  readonly onProgress: (line: string) => void;
  readonly onFigure: (contender: Contender, turn: number, figure: Figure) => void;
  /** Called when a run fails. The other runs continue. */
  readonly onFailure: (where: string, error: unknown) => void;
}

/** Runs each suite, alternating between the targets (A B A B) so that drift on the machine affects them equally. */
export async function runParts(plan: Plan): Promise<void> {
  const { contenders, parts, scale } = plan;
  const steps = parts.flatMap((part) =>
    Array.from({ length: part.turns(scale) }, (_, index) =>
      contenders
        .filter(({ role }) => part.roles.includes(role))
        .map((contender) => ({ part: part.name, turn: index + 1, name: contender.name, run: { part, contender } })),
    ).flat(),
  );
  const progress = new Progress(steps);
  for (const { turn, run } of steps) {
    try {
      await runStep(plan, { ...run, turn }, progress);
    } catch (error) {
      plan.onFailure(`${run.part.name}, round ${turn}, ${run.contender.name}`, error);
    }
    progress.next();
  }
}

async function runStep(
  { common, scale, zkload, collector, onProgress, onFigure }: Plan,
  { part, contender, turn }: { part: Part; contender: Contender; turn: number },
  progress: Progress,
): Promise<void> {
  const { role, name } = contender;
  await part.run({
    part: part.name,
    contender,
    common,
    scale,
    zkload,
    doing: (text) => onProgress(progress.line(text)),
    record(figure) {
      collector.record({ part: part.name, role, turn }, figure);
      onFigure(contender, turn, figure);
    },
    draw: (line) => collector.draw(role, line),
    remark: (text) => collector.remark(name, text),
  });
}
