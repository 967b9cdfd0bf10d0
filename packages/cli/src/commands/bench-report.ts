// What `vivarium bench` shows while it runs and at its end.

import type { Address, Figure, Settings } from "../load-generator/index.ts";
import { ProgressLine } from "../progress-line.ts";

export class BenchReport extends ProgressLine {
  readonly #remarks: string[] = [];

  remark(text: string): void {
    if (!this.#remarks.includes(text)) this.#remarks.push(text);
  }

  table(figures: readonly Figure[]): string {
    const rows = figures.map(({ title, value, unit }) => [title, amount(value), unit] as const);
    const left = Math.max(...rows.map(([title]) => title.length));
    const right = Math.max(...rows.map(([, value]) => value.length));
    const lines = rows.map(([title, value, unit]) => `${title.padEnd(left)}  ${value.padStart(right)} ${unit}`);
    return `${[...lines, ...this.#remarks.map((remark) => `Note: ${remark}.`)].join("\n")}\n`;
  }

  json(found: { hosts: readonly Address[]; settings: Settings; figures: readonly Figure[] }): string {
    return `${JSON.stringify({ ...found, remarks: this.#remarks }, null, 2)}\n`;
  }
}

const amount = (value: number) => (value < 10 ? value.toFixed(2) : Math.round(value).toLocaleString("en-US"));
