import { parentOf } from "@vivarium/core/protocol";
import { formatCount } from "../components/format.ts";
import { Loading } from "../components/loading.tsx";
import { usePolled } from "../components/use-polled.ts";
import { getJson, nameOf } from "../gateway/nodes.ts";
import { linkToNode } from "../router.ts";
import { BasePathField, IncompleteSearch } from "./base-path.tsx";

const POLL_INTERVAL_MS = 3000;

/** Lists the services that are registered below a base path. */
export function ServicesPage({ base }: { readonly base: string }) {
  const { value, problem, isLoading } = usePolled(base, POLL_INTERVAL_MS, (signal) =>
    getJson("services", { path: base, signal }),
  );
  return (
    <main>
      <div class="page-head">
        <h1>Services</h1>
        {value !== undefined && <span class="muted">{formatCount(value.services.length, "service")}</span>}
        <span class="spacer" />
        <BasePathField view="services" base={base} />
      </div>
      {isLoading && <Loading>Searching for services…</Loading>}
      {problem !== undefined && <p class="problem">{problem}</p>}
      {value?.isComplete === false && <IncompleteSearch />}
      {value?.services.length === 0 && (
        <p class="muted">
          No services were found. This page shows those that are registered with the ServiceDiscovery of Vivarium or
          Curator.
        </p>
      )}
      <ul class="cards services">
        {value?.services.map(({ path, instances }) => (
          <li key={path}>
            <a class="panel" href={linkToNode(path)}>
              <strong>{nameOf(path)}</strong>
              <span class={instances === 0 ? "tag danger" : "tag primary"}>{formatCount(instances, "instance")}</span>
              <code class="muted">{parentOf(path)}</code>
            </a>
          </li>
        ))}
      </ul>
    </main>
  );
}
