/** Shows one entry of a znode's history, and restores what that entry changed. */
import type { Responses } from "@vivarium/gateway/responses";
import { aclEntryText, sameData, type Change as TreeChange } from "@vivarium/tree-sync";
import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import { runInDialog } from "../components/dialog.tsx";
import { attempt, notifierOfAction } from "../components/notices.tsx";
import { SecretGuard } from "../components/secret-guard.tsx";
import { aclOf } from "../gateway/gateway-store.ts";
import { type AclEntry, aclEntryOf, multi, type Node, nameOf, readAcl, readNode, writeAcl } from "../gateway/nodes.ts";
import { signInStatus, userGeneration } from "../gateway/sign-in.ts";
import { confirmPermissions } from "./confirm-access.tsx";
import { detectFormat, formatsFor, isBinary, toText } from "./data-formats.ts";
import { NewAclField, useNewAcl } from "./new-acl.tsx";
import { ownAccessWarning } from "./own-access.ts";
import { type Payload, unwrapPayload } from "./payload.ts";
import { deletionOf, restoredLifetime } from "./restored-lifetime.ts";
import { isMasked } from "./save-acl.ts";
import { hasSameVersion, saveData } from "./save-data.ts";
import { writeAll } from "./subtree.ts";
import { TextArea } from "./text-area.tsx";
import type { ShownNode } from "./use-node.ts";
import { useRetry } from "./use-retry.ts";

export type Change = Responses["history"]["changes"][number];

export function dataOf({ data, encoding }: Change["after"]): Uint8Array | null {
  if (data === null) return null;
  return encoding === undefined
    ? new TextEncoder().encode(data)
    : Uint8Array.from(atob(data), (letter) => letter.charCodeAt(0));
}

interface VersionProps {
  readonly path: string;
  readonly change: Change;
  /** The znode's history, oldest first. */
  readonly changes: readonly Change[];
  readonly onRestored: () => void;
}

/** @param node the current znode, or undefined if it does not exist */
export function HistoryVersion({ node, ...props }: VersionProps & { readonly node: ShownNode | undefined }) {
  const { what, before, after } = props.change;
  if (node !== undefined && what === "acl") return <AclVersion {...props} />;
  const value = what === "deleted" || what === "acl" ? before : after;
  if (value === undefined) return <p class="hint">The previous data is no longer in the logs.</p>;
  return <DataVersion {...props} node={node} value={value} />;
}

interface HeaderProps {
  readonly zxid: string;
  readonly remark: string;
  /** Undefined if there is nothing to restore. */
  readonly onRestore: (() => void) | undefined;
  readonly isReady: boolean;
}

function VersionHeader({ zxid, remark, onRestore, isReady }: HeaderProps) {
  return (
    <header>
      <h3>At {zxid}</h3>
      <span class="muted">{remark}</span>
      <span class="spacer" />
      {signInStatus.value.isWritable && onRestore !== undefined && (
        <button type="button" disabled={!isReady} onClick={onRestore}>
          Restore this version
        </button>
      )}
    </header>
  );
}

function Outdated({ what, onCompare }: { readonly what: string; readonly onCompare: () => void }) {
  return (
    <p class="conflict" role="alert">
      <span>The {what} of this node changed after you opened this version.</span>
      <button type="button" onClick={onCompare}>
        Compare again
      </button>
    </p>
  );
}

const textOf = (acl: readonly AclEntry[]): string => acl.map(aclOf).map(aclEntryText).join(", ");

const maskedHashes = (path: string) =>
  new Error(`Restoring ${path} needs its password hashes. Sign in as a user that had the admin permission.`);

/** Compares an earlier ACL with the current one. A restore replaces only the ACL that is shown. */
function AclVersion({ path, change, onRestored }: VersionProps) {
  const [seen, setSeen] = useState<Awaited<ReturnType<typeof readAcl>> | Error>();
  const [isOutdated, setOutdated] = useState(false);
  const load = async () => {
    setSeen(await readAcl(path).catch((error: Error) => error));
    setOutdated(false);
  };
  useEffect(() => void load(), []);
  useRetry(seen, load);
  if (seen === undefined) return null;
  if (seen instanceof Error) return <p class="problem">{seen.message}</p>;
  const acl = (change.acl ?? []).map(aclEntryOf);
  const [then, now] = [textOf(acl), textOf(seen.acl)];
  const restore = async () => {
    if (acl.some(isMasked)) throw maskedHashes(path);
    if ((await readAcl(path)).etag !== seen.etag) return setOutdated(true);
    const [report, generation] = [notifierOfAction(), userGeneration.peek()];
    const save = async () => {
      await writeAcl(path, acl, seen.etag);
      report(`Restored the permissions of ${path} to their state at ${change.zxid}.`);
      await load();
      onRestored();
    };
    const warning = await ownAccessWarning([{ path, acl, before: seen.acl }]);
    if (generation !== userGeneration.peek()) return;
    if (warning === undefined) await save();
    else confirmPermissions([warning], save);
  };
  const isCurrent = then === now && !acl.some(isMasked);
  return (
    <>
      <VersionHeader
        zxid={change.zxid}
        remark={isCurrent ? "identical to the current permissions" : "only the permissions"}
        isReady={!isOutdated}
        onRestore={isCurrent ? undefined : () => void attempt(restore)}
      />
      {isOutdated && <Outdated what="permissions" onCompare={() => void load()} />}
      <p class="history-acl">Then: {then}</p>
      <p class="history-acl">Now: {now}</p>
    </>
  );
}

type DataVersionProps = VersionProps & { readonly node: ShownNode | undefined; readonly value: Change["after"] };

/** Compares earlier data with the current data. A restore replaces only the version that is shown. */
function DataVersion({ node, value, ...props }: DataVersionProps) {
  const { path, change, onRestored } = props;
  const [compared, setCompared] = useState(node);
  const [earlier, setEarlier] = useState<{ data: Uint8Array | null; payload: Payload }>();
  useEffect(() => {
    const data = dataOf(value);
    void unwrapPayload(data).then((payload) => setEarlier({ data, payload }));
  }, [value]);
  if (earlier === undefined) return null;
  const { data, payload } = earlier;
  // Once the znode has this data, as after a restore, there is nothing left to overwrite.
  const seen = node !== undefined && sameData(data, node.data) ? node : compared;
  const detected = detectFormat(payload.bytes, nameOf(path));
  // The current data of a counter may have another size.
  const format =
    seen !== undefined && isBinary(detected) && !formatsFor(seen.payload.bytes).includes(detected) ? "hex" : detected;
  const seenText = seen && toText(seen.payload.bytes, format);
  const text = toText(payload.bytes, format);
  const view = (
    <SecretGuard path={path}>
      <TextArea
        name={[path, change.zxid, seen?.stat.mzxid].join(" ")}
        text={text}
        format={format}
        isEditable={false}
        compareWith={seenText === text ? undefined : seenText}
        onChange={() => undefined}
        onSave={() => undefined}
      />
    </SecretGuard>
  );
  if (seen === undefined) {
    return (
      <DeletedVersion {...props} data={data}>
        {view}
      </DeletedVersion>
    );
  }
  const restore = async () => {
    const report = notifierOfAction();
    await (data === null ? removeData(seen) : saveData(seen, data));
    report(`Restored ${path} to its state at ${change.zxid}.`);
    onRestored();
  };
  const isOutdated = node === undefined || !hasSameVersion(seen, node);
  // Compare the stored bytes, because two versions can have the same payload in different envelopes.
  const isCurrent = sameData(data, seen.data);
  return (
    <>
      <VersionHeader
        zxid={change.zxid}
        remark={isOutdated ? "" : isCurrent ? "identical to the current data" : "compared with the current data"}
        isReady={!isOutdated}
        onRestore={isCurrent ? undefined : () => void attempt(restore)}
      />
      {isOutdated && <Outdated what="data" onCompare={() => setCompared(node)} />}
      {view}
    </>
  );
}

/** Sets null data, which only a multi can express. Its version check does not notice a recreated znode. */
async function removeData(node: Node): Promise<void> {
  const { path, stat } = node;
  if (!hasSameVersion(node, await readNode(path)))
    throw new Error(`Nothing was restored: another client changed ${path}.`);
  await multi([{ op: "set", path, version: stat.version }]);
}

type DeletedVersionProps = VersionProps & { readonly data: Uint8Array | null; readonly children: ComponentChildren };

/**
 * Creates a deleted znode again, with its lifetime and its missing parents. It gets the ACL that the entry set, or else
 * its last ACL. The user chooses the ACLs that the history does not show.
 */
function DeletedVersion({ path, change, changes, data, onRestored, children }: DeletedVersionProps) {
  const knownAcl = (change.what === "acl" ? change : deletionOf(changes, change))?.acl?.map(aclEntryOf);
  const newAcl = useNewAcl(path);
  const missingParents = newAcl.ancestor?.missingParents ?? [];
  const needsAcl = knownAcl === undefined || missingParents.length > 0;
  const restore = () =>
    runInDialog(`Restore ${path}`, async (task) => {
      const report = notifierOfAction();
      if (knownAcl?.some(isMasked)) throw maskedHashes(path);
      const lifetime = restoredLifetime(changes, change);
      const acl = newAcl.chosen?.acl.map(aclOf);
      const creates: TreeChange[] = [
        ...missingParents.map((parent) => ({ what: "create" as const, path: parent, after: { data: null, acl } })),
        { what: "create", path, after: { data, acl: knownAcl?.map(aclOf) ?? acl, lifetime } },
      ];
      await writeAll(creates, task, "Restore the version again to finish.");
      const remark = lifetime === undefined ? " It is persistent, because the history does not show its kind." : "";
      report(`Restored ${path} to its state at ${change.zxid}.${remark}`);
      onRestored();
    });
  const legend =
    knownAcl === undefined
      ? "Permissions, which the history does not show"
      : `Permissions of the new parent ${missingParents.join(", ")}`;
  const isReady = newAcl.ancestor !== undefined && (!needsAcl || newAcl.chosen !== undefined);
  return (
    <>
      <VersionHeader zxid={change.zxid} remark="" isReady={isReady} onRestore={restore} />
      {knownAcl !== undefined && <p class="history-acl">Permissions: {textOf(knownAcl)}</p>}
      {signInStatus.value.isWritable && (needsAcl || newAcl.ancestor === undefined) && (
        <NewAclField legend={legend} {...newAcl} />
      )}
      {children}
    </>
  );
}
