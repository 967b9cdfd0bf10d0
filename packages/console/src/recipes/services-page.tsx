import { parentOf } from "@vivarium/core/protocol";
import { formatCount } from "../components/format.ts";
import { Loading } from "../components/loading.tsx";
import { usePolled } from "../components/use-polled.ts";
import { nameOf } from "../gateway/nodes.ts";
import { linkToNode } from "../router.ts";
import { BasePathField, FailedSearch, IncompleteSearch } from "./base-path.tsx";
import { ForgetButton } from "./forget-button.tsx";
import { searchWithKnownServices, withoutForgotten } from "./known-services.ts";

const POLL_INTERVAL_MS = 3000;

/** Lists the services that are registered below a base path. */
export function ServicesPage({ base }: { readonly base: string }) {
  const { value, problem, isLoading } = usePolled(base, POLL_INTERVAL_MS, (signal) =>
    searchWithKnownServices(base, signal),
  );
  const services = value && withoutForgotten(value.services);
  return (
    <main>
      <div class="page-head">
        <h1>Services</h1>
        {services !== undefined && <span class="muted">{formatCount(services.length, "service")}</span>}
        <span class="spacer" />
        <BasePathField view="services" base={base} />
      </div>
      {isLoading && <Loading>Searching for services…</Loading>}
      <FailedSearch problem={problem} hasResult={value !== undefined} />
      {value?.isComplete === false && <IncompleteSearch />}
      {services?.length === 0 && (
        <p class="muted">
          No services were found. This page shows those that are registered with the ServiceDiscovery of Vivarium or
          Curator.
        </p>
      )}
      <ul class="cards services">
        {services?.map(({ path, instances, isRemembered }) => (
          <li key={path}>
            <a class="panel" href={linkToNode(path)}>
              <strong>{nameOf(path)}</strong>
              <span class={instances === 0 ? "tag danger" : "tag primary"}>{formatCount(instances, "instance")}</span>
              <code class="muted">{parentOf(path)}</code>
            </a>
            {isRemembered && <ForgetButton path={path} />}
          </li>
        ))}
      </ul>
    </main>
  );
}
