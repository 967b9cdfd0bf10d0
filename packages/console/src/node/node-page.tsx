import { parentOf } from "@vivarium/core/protocol";
import { Copy, Download, History as HistoryIcon, Plus, RefreshCw, Trash2, Upload } from "lucide-preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { isDialogOpen, openDialog } from "../components/dialog.tsx";
import { Loading } from "../components/loading.tsx";
import { attempt } from "../components/notices.tsx";
import { hasErrorCode } from "../gateway/request.ts";
import { expireSignIn, signInStatus, userGeneration } from "../gateway/sign-in.ts";
import { useNavigationGuard } from "../navigation-guard.ts";
import { RecipePanel } from "../recipes/recipe-panel.tsx";
import { linkToNode } from "../router.ts";
import { SignInDialog } from "../sign-in-dialog.tsx";
import { AclPanel } from "./acl-panel.tsx";
import { CopyDialog, CreateDialog, DeleteDialog } from "./change-dialogs.tsx";
import { ChildrenPanel } from "./children-panel.tsx";
import { DataPanel } from "./data-panel.tsx";
import { DetailsPanel } from "./details-panel.tsx";
import { DraftSlot, discardDrafts, hasDraft, hasUnsavedChanges, hasWithheldDraft } from "./drafts.ts";
import { HistoryPanel } from "./history-panel.tsx";
import { exportSubtree, ImportDialog } from "./import-export.tsx";
import { PathBar } from "./path-bar.tsx";
import { nodeOfDraft } from "./use-data-draft.ts";
import { useNode } from "./use-node.ts";

/** The view of one znode: its path, data, Stat, ACL, children and actions. */
export function NodePage({ path }: { readonly path: string }) {
  const { lastRead, error, load } = useNode(path);
  const [showsHistory, setShowsHistory] = useState(false);
  const node = error === undefined ? lastRead : undefined;
  useNavigationGuard("edit", hasUnsavedChanges(path));
  useLayoutEffect(() => {
    const generation = userGeneration.peek();
    // The page is also replaced when a sign-in expires.
    return () => generation === userGeneration.peek() && discardDrafts(path);
  }, []);
  const isMissing = hasErrorCode(error, "NONODE");
  const mayRelease = node !== undefined || (isMissing && signInStatus.value.user !== null);
  useLayoutEffect(() => void (mayRelease && new DraftSlot("data", path).release()), [mayRelease]);
  // A new child can be more secret than its parent, so a visitor who is not signed in never sees it.
  const mayReleaseChild = mayRelease && signInStatus.value.user !== null;
  useLayoutEffect(() => void (mayReleaseChild && new DraftSlot("child", path).release()), [mayReleaseChild]);
  const dataNode =
    error === undefined ? lastRead : hasDraft("data", path) ? (lastRead ?? nodeOfDraft(path)) : undefined;
  // A user with only the admin permission can repair the ACL.
  const showsAcl =
    node !== undefined || hasErrorCode(error, "NOAUTH") || hasDraft("acl", path) || hasWithheldDraft(path);
  return (
    <main class="node">
      <h1 class="visually-hidden">{path}</h1>
      <div class="node-head">
        <PathBar path={path} />
        <Actions path={path} exists={node !== undefined} onReload={load} />
        <button
          type="button"
          class="subtle"
          title="History (h)"
          aria-keyshortcuts="h"
          aria-label="History"
          aria-pressed={showsHistory}
          onClick={() => setShowsHistory(!showsHistory)}
        >
          <HistoryIcon size={16} />
        </button>
      </div>
      {lastRead === undefined && error === undefined && <Loading>Loading the node…</Loading>}
      {error !== undefined && <NodeError path={path} error={error} />}
      <DraftNotes path={path} />
      {node !== undefined && <RecipePanel path={path} />}
      <div class="panels">
        <div class="side">
          {dataNode !== undefined && <DataPanel node={dataNode} error={error} reload={load} />}
          {showsHistory && (node !== undefined || isMissing) && (
            <HistoryPanel key={node === undefined} path={path} node={node} onRestored={load} />
          )}
          {node !== undefined && node.stat.numChildren > 0 && (
            <ChildrenPanel path={path} count={node.stat.numChildren} />
          )}
        </div>
        <div class="side">
          {node !== undefined && <DetailsPanel stat={node.stat} />}
          {showsAcl && <AclPanel path={path} />}
        </div>
      </div>
    </main>
  );
}

/** Leads back to the drafts that are not on screen since a sign-in expired. */
function DraftNotes({ path }: { readonly path: string }) {
  const signInAgain = async () => {
    if (signInStatus.peek().user !== null) await expireSignIn();
    openDialog(<SignInDialog />);
  };
  return (
    <>
      {hasWithheldDraft(path) && (
        <p class="conflict" role="status">
          <span>
            Your unsaved changes return when you sign in again with the same user name and password, or a new token.
          </span>
          <button type="button" onClick={() => void attempt(signInAgain)}>
            Sign in again
          </button>
        </p>
      )}
      {hasDraft("child", path) && !isDialogOpen() && (
        <p class="conflict" role="status">
          <span>Your new node has not been created yet.</span>
          <button type="button" onClick={() => openDialog(<CreateDialog parent={path} />)}>
            Continue
          </button>
        </p>
      )}
    </>
  );
}

function NodeError({ path, error }: { readonly path: string; readonly error: Error }) {
  const isMissing = hasErrorCode(error, "NONODE");
  return (
    <section class="panel node-error">
      <h2>
        {isMissing
          ? "Node does not exist"
          : hasErrorCode(error, "NOAUTH")
            ? "Permission denied"
            : "Cannot read the node"}
      </h2>
      <p class="muted">{isMissing ? "It will appear here when it is created." : error.message}</p>
      {path !== "/" && <a href={linkToNode(parentOf(path))}>Go to its parent</a>}
    </section>
  );
}

interface ActionsProps {
  readonly path: string;
  readonly exists: boolean;
  readonly onReload: () => void;
}

function Actions({ path, exists, onReload }: ActionsProps) {
  const { isWritable } = signInStatus.value;
  const actions = [
    { name: "New child", key: "n", icon: Plus, run: () => openDialog(<CreateDialog parent={path} />), changes: true },
    { name: "Copy or move", key: "m", icon: Copy, run: () => openDialog(<CopyDialog path={path} />), changes: true },
    {
      name: "Delete",
      key: "Delete",
      icon: Trash2,
      run: () => openDialog(<DeleteDialog paths={[path]} />),
      changes: true,
    },
    { name: "Import", icon: Upload, run: () => openDialog(<ImportDialog path={path} />), changes: true },
    { name: "Export", icon: Download, run: () => exportSubtree(path), changes: false },
    { name: "Reload", icon: RefreshCw, run: onReload, changes: false },
  ];
  const availableActions = actions.filter(
    ({ name, changes }) =>
      (isWritable || !changes) &&
      !(name === "New child" && new DraftSlot("child", path).withheld !== undefined) &&
      (exists || name === "Reload" || name === "Import") &&
      !(path === "/" && (name === "Delete" || name === "Copy or move")),
  );
  return (
    <div class="actions" role="toolbar" aria-label="Node">
      {availableActions.map(({ name, key, icon: Icon, run }) => (
        <button
          key={name}
          type="button"
          class="subtle"
          title={key === undefined ? name : `${name} (${key})`}
          aria-keyshortcuts={key}
          aria-label={name}
          onClick={run}
        >
          <Icon size={16} />
          {/* No icon suggests a move. */}
          {name === "Copy or move" && name}
        </button>
      ))}
    </div>
  );
}
