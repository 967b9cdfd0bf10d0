/** The current values of one Prometheus metric, in the form that `prom-client` formats. */
export interface MetricFamily {
  readonly name: string;
  readonly type: "counter" | "gauge" | "summary";
  readonly help: string;
  readonly values: readonly MetricValue[];
}

export interface MetricValue {
  readonly value: number;
  readonly labels: Readonly<Record<string, string | number>>;
  /** The name of the series, if it differs from the family's. */
  readonly metricName?: string;
}

/** Builds a gauge with one series for each key of `values`, which becomes the value of `label`. */
export function labeledGauge(name: string, help: string, label: string, values: Record<string, number>): MetricFamily {
  const series = Object.entries(values).map(([key, value]) => ({ value, labels: { [label]: key } }));
  return { name, type: "gauge", help, values: series };
}
