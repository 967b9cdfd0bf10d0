import { useState } from "preact/hooks";
import type { MetricsSample } from "./history.ts";

const MAX_ROWS = 50;

/** A searchable table of the `mntr` metrics of all servers. */
export function MetricsTable({ servers }: Pick<MetricsSample, "servers">) {
  const [search, setSearch] = useState("");
  const allNames = [...new Set(servers.flatMap(({ metrics }) => Object.keys(metrics)))];
  const names = search === "" ? [] : allNames.filter((name) => name.includes(search)).slice(0, MAX_ROWS);
  return (
    <section class="panel below" aria-label="All metrics">
      <header>
        <h2>{allNames.length === 0 ? "Metrics: unknown" : `All ${allNames.length} metrics`}</h2>
        <span class="spacer" />
        <input
          type="search"
          aria-label="Metric"
          placeholder="Filter by name, such as watch"
          value={search}
          onInput={({ currentTarget }) => setSearch(currentTarget.value)}
        />
      </header>
      {names.length > 0 && (
        <table class="wraps">
          <thead>
            <tr>
              <th>Name</th>
              {servers.map(({ id, client }) => (
                <th key={client} class="number">
                  {id ?? client}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {names.map((name) => (
              <tr key={name}>
                <td class="mono">{name}</td>
                {servers.map(({ client, metrics }) => (
                  <td key={client} class="number">
                    {metrics[name] ?? "–"}
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </section>
  );
}
