import { ChevronRight, Keyboard, LogIn, LogOut, Moon, Sun } from "lucide-preact";
import { useEffect, useState } from "preact/hooks";
import { ClientsPage } from "./clients/clients-page.tsx";
import { DialogHost, openDialog } from "./components/dialog.tsx";
import { attempt, Notices } from "./components/notices.tsx";
import { isDark, switchTheme } from "./components/theme.ts";
import { EnsemblePage } from "./ensemble/ensemble-page.tsx";
import { isLiveFeedDown } from "./gateway/event-stream.ts";
import { isReachable } from "./gateway/request.ts";
import { expiredUser, signInStatus, signOut, userGeneration } from "./gateway/sign-in.ts";
import { LocksPage } from "./locks/locks-page.tsx";
import { mayDiscardEdits } from "./navigation-guard.ts";
import { NodePage } from "./node/node-page.tsx";
import { OverviewPage } from "./overview/overview-page.tsx";
import { ServicesPage } from "./recipes/services-page.tsx";
import { currentRoute, linkTo, linkToNode, VIEWS, type View } from "./router.ts";
import { SearchPage } from "./search/search-page.tsx";
import { KeysDialog } from "./shortcuts.tsx";
import { SignInDialog } from "./sign-in-dialog.tsx";
import { TenantsPage } from "./tenants/tenants-page.tsx";
import { SelectionBar } from "./tree/selection-bar.tsx";
import { TreeView } from "./tree/tree-view.tsx";
import { WatchPage } from "./watch/watch-page.tsx";

const viewLabels: Readonly<Record<View, string>> = {
  overview: "Overview",
  nodes: "Nodes",
  services: "Services",
  search: "Search",
  watch: "Watch",
  locks: "Locks",
  clients: "Clients",
  ensemble: "Ensemble",
  tenants: "Tenants",
};

/** Views that show the tree in a sidebar. The other views cover the entire ensemble. */
const VIEWS_WITH_TREE: ReadonlySet<View> = new Set(["nodes", "search", "watch", "locks"]);

/** Views whose path is the base of a search, rather than the selected node. */
const SEARCH_VIEWS: ReadonlySet<View> = new Set(["overview", "services"]);

/** Returns why the data shown may be stale, or undefined if it is live. */
function outageOf(view: View): string | undefined {
  if (!isReachable.value) return "The gateway is unreachable";
  if (!signInStatus.value.isConnected) return "The gateway cannot reach any server";
  return isLiveFeedDown.value && VIEWS_WITH_TREE.has(view) ? "Live updates are not arriving" : undefined;
}

/** Names the page in the browser's tab and history. The most specific part comes first, because tabs cut off the end. */
function useTitle(): void {
  const { view, path, problem } = currentRoute.value;
  const page = problem === undefined ? [VIEWS_WITH_TREE.has(view) && path, viewLabels[view]] : ["Invalid path"];
  const ensemble = signInStatus.value.ensembles.find(({ url }) => url === null)?.name;
  const title = [...page, ensemble, "Vivarium"].filter(Boolean).join(" · ");
  useEffect(() => {
    document.title = title;
  }, [title]);
}

/** The application shell: navigation, the signed-in user, a connection warning and the current view. */
export function App() {
  const { view } = currentRoute.value;
  const outageText = outageOf(view);
  useTitle();
  return (
    <>
      <Header />
      {outageText !== undefined && (
        <p class="banner" role="alert">
          {outageText}. The data shown may be stale. Reconnecting automatically.
        </p>
      )}
      {expiredUser.value !== null && (
        <p class="banner" role="alert">
          The sign-in of {expiredUser.value} has ended, because it expired or the gateway restarted. Sign in again to
          continue.
        </p>
      )}
      <div class={VIEWS_WITH_TREE.has(view) ? "body" : "body wide"}>
        {VIEWS_WITH_TREE.has(view) && <Sidebar />}
        <CurrentView key={userGeneration.value} />
      </div>
      <DialogHost />
      <Notices />
    </>
  );
}

/** The tree. On a narrow screen, it is folded until the user opens it. */
function Sidebar() {
  const [isOpen, setOpen] = useState(false);
  return (
    <aside class={isOpen ? undefined : "folded"}>
      <button
        type="button"
        class="subtle tree-toggle"
        aria-expanded={isOpen}
        aria-controls="tree"
        onClick={() => setOpen(!isOpen)}
      >
        <ChevronRight size={14} aria-hidden="true" /> Tree
      </button>
      {/* A hidden list cannot scroll, so the tree is created again to show the current node. */}
      <TreeView key={isOpen} />
      <SelectionBar />
    </aside>
  );
}

function CurrentView() {
  const { view, path, problem, session } = currentRoute.value;
  if (problem !== undefined) {
    return (
      <main class="node">
        <section class="panel">
          <h1>Invalid path</h1>
          <p class="muted">The path in the URL is invalid: {problem}.</p>
          <a href={linkToNode("/")}>Go to the root</a>
        </section>
      </main>
    );
  }
  return (
    <>
      {view === "overview" && <OverviewPage key={path} base={path} />}
      {view === "nodes" && <NodePage key={path} path={path} />}
      {view === "services" && <ServicesPage key={path} base={path} />}
      {view === "search" && <SearchPage />}
      {view === "watch" && <WatchPage />}
      {view === "locks" && <LocksPage />}
      {view === "clients" && <ClientsPage key={session} />}
      {view === "ensemble" && <EnsemblePage />}
      {view === "tenants" && <TenantsPage />}
    </>
  );
}

function Header() {
  const { view, path } = currentRoute.value;
  const { user, certificate, isWritable } = signInStatus.value;
  return (
    <header class="top">
      <a class="brand" href={linkTo({ view: "overview" })}>
        <svg viewBox="0 0 24 24" width="22" height="22" aria-hidden="true">
          <path d="M12 21c0-7 0-9 7-15-9 0-13 4-7 15ZM12 21c-1-5-2-7-7-9 0 6 2 8 7 9Z" fill="currentColor" />
        </svg>
        <span>Vivarium</span>
      </a>
      <EnsembleSelector />
      <nav aria-label="Views">
        {VIEWS.map((linkedView, index) => (
          <a
            key={linkedView}
            aria-keyshortcuts={String(index)}
            href={linkTo({
              view: linkedView,
              path: SEARCH_VIEWS.has(linkedView) && !SEARCH_VIEWS.has(view) ? "/" : path,
            })}
            aria-current={linkedView === view ? "page" : undefined}
          >
            {viewLabels[linkedView]}
          </a>
        ))}
      </nav>
      <span class="spacer" />
      {!isWritable && <span class="tag">read-only</span>}
      {certificate !== null && (
        <span class="tag" title={certificate}>
          {certificate.replace(/,.*/, "")}
        </span>
      )}
      <button
        type="button"
        class="subtle wide-only"
        aria-label="Keyboard shortcuts"
        title="Keyboard shortcuts (?)"
        aria-keyshortcuts="?"
        onClick={() => openDialog(<KeysDialog />)}
      >
        <Keyboard size={16} />
      </button>
      <button
        type="button"
        class="subtle"
        aria-label={isDark.value ? "Light theme" : "Dark theme"}
        data-repeatable
        onClick={switchTheme}
      >
        {isDark.value ? <Sun size={16} /> : <Moon size={16} />}
      </button>
      {user === null ? (
        <button type="button" class="subtle" onClick={() => openDialog(<SignInDialog />)}>
          <LogIn size={16} aria-hidden="true" /> Sign in
        </button>
      ) : (
        <button
          type="button"
          class="subtle"
          title="Sign out"
          onClick={() => mayDiscardEdits() && void attempt(signOut)}
        >
          {user} <LogOut size={16} aria-hidden="true" />
        </button>
      )}
    </header>
  );
}

/** Shows the name of this ensemble, such as production or staging, and links to the other configured ensembles. */
function EnsembleSelector() {
  const { ensembles } = signInStatus.value;
  const currentName = ensembles.find(({ url }) => url === null)?.name ?? "";
  if (ensembles.every(({ url }) => url === null))
    return currentName === "" ? null : <strong class="ensemble-name">{currentName}</strong>;
  const switchEnsemble = ({ currentTarget }: { currentTarget: HTMLSelectElement }) => {
    const url = ensembles.find(({ name }) => name === currentTarget.value)?.url;
    if (typeof url === "string") location.href = `${url}/console/${location.hash}`;
  };
  return (
    <select class="ensemble-name" aria-label="Ensemble" value={currentName} onChange={switchEnsemble}>
      {currentName === "" && <option value="">{location.host}</option>}
      {ensembles.map(({ name }) => (
        <option key={name}>{name}</option>
      ))}
    </select>
  );
}
