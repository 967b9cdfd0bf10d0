import { useState } from "preact/hooks";
import type { Counted } from "./history.ts";

const SHOWN = 50;

/** A searchable table of the `mntr` metrics of all servers. */
export function FiguresTable({ servers }: Pick<Counted, "servers">) {
  const [find, setFind] = useState("");
  const all = [...new Set(servers.flatMap(({ figures }) => Object.keys(figures)))];
  const names = find === "" ? [] : all.filter((name) => name.includes(find)).slice(0, SHOWN);
  return (
    <section class="panel below" aria-label="All metrics">
      <header>
        <h2>All {all.length} metrics</h2>
        <span class="space" />
        <input
          type="search"
          aria-label="Figure"
          placeholder="Filter by name, such as watch"
          value={find}
          onInput={({ currentTarget }) => setFind(currentTarget.value)}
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
                {servers.map(({ client, figures }) => (
                  <td key={client} class="number">
                    {figures[name] ?? "–"}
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
