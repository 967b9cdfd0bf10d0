import { parentOf } from "@vivarium/core/protocol";
import { useState } from "preact/hooks";
import { SessionLink, WithAddresses } from "../clients/session-link.tsx";
import { Dialog, openDialog } from "../components/dialog.tsx";
import { attempt, notify } from "../components/notices.tsx";
import { useIsSettled } from "../components/stray-clicks.ts";
import { Time } from "../components/time.tsx";
import { deleteNode } from "../gateway/nodes.ts";
import { signInStatus } from "../gateway/sign-in.ts";
import { describeStall } from "../overview/problems.ts";
import { currentRoute, linkToNode } from "../router.ts";
import { BulkDialog } from "./bulk-dialog.tsx";
import { DELETE, RETRY, retryDeadLetter } from "./dead-letters.ts";
import type { ViewProps } from "./member-views.tsx";
import { ageColumn, type Column, DataPreview, dataColumn, NodeLink, NodeTable } from "./node-table.tsx";
import { ITEM_STATES, type Item, type ItemState, type QueueView } from "./views.ts";

const itemName = ({ id, path }: Item): string => id ?? `#${Number(/\d{1,10}$/.exec(path)?.[0])}`;

const isInvalid = ({ error, data }: Item): boolean => error === null && data?.isOmitted === false;

const ITEM_COLUMN: Column<Item> = { title: "Item", cell: (item) => <NodeLink node={item}>{itemName(item)}</NodeLink> };
const PAYLOAD_COLUMN = dataColumn("Payload");
const FAILURES_COLUMN: Column<Item> = { title: "Failures", cell: ({ failures }) => failures };

const STATE_COLUMNS: Readonly<Record<ItemState, readonly Column<Item>[]>> = {
  waiting: [PAYLOAD_COLUMN, FAILURES_COLUMN, ageColumn("Added")],
  delayed: [PAYLOAD_COLUMN, FAILURES_COLUMN, { title: "Due", cell: ({ dueMs }) => <Time ms={dueMs} /> }],
  running: [
    PAYLOAD_COLUMN,
    { title: "Consumer", cell: ({ consumer }) => consumer && <DataPreview node={consumer} />, stretches: true },
    { title: "Client", cell: ({ consumer }) => <SessionLink session={consumer?.session ?? null} /> },
    { title: "Taken", cell: ({ consumer }) => <Time ms={consumer?.createdMs} /> },
  ],
  dead: [
    {
      title: "Payload and error",
      cell: (item) => (
        <>
          <DataPreview node={item} />
          <span class="failure">{isInvalid(item) ? "Not a valid dead letter" : item.error}</span>
          {item.cause !== undefined && <span class="failure">Caused by: {item.cause}</span>}
          {item.stack !== undefined && (
            <details>
              <summary>Stack</summary>
              <pre class="stack">{item.stack}</pre>
            </details>
          )}
        </>
      ),
      stretches: true,
    },
    { ...FAILURES_COLUMN, cell: ({ error, failures }) => (error === null ? "?" : failures) },
    ageColumn("Failed"),
  ],
};

export function QueuePanel({ view, onShowMore, onChanged }: ViewProps<QueueView> & { readonly onChanged: () => void }) {
  const { path, oldestMs, stalledMs, running, dead } = view;
  // The first state is chosen once, so that the list does not change under the pointer.
  const [state, setState] = useState<ItemState>(() =>
    dead.total ? "dead" : (ITEM_STATES.find((each) => view[each].total) ?? "waiting"),
  );
  const { total, items } = view[state];
  const actions: Column<Item> = {
    title: "Actions",
    cell: (item, index) => <DeadLetterActions queue={path} item={item} index={index} onChanged={onChanged} />,
  };
  const hasActions = state === "dead" && signInStatus.value.isWritable;
  return (
    <section class={state === "dead" ? "panel recipe dead" : "panel recipe"} aria-label="Queue">
      <header>
        <h2>Queue</h2>
        {path !== currentRoute.value.path && <a href={linkToNode(path)}>{path}</a>}
        <span class="spacer" />
        {oldestMs !== null && (
          <span class="muted">
            Oldest item added <Time ms={oldestMs} />
          </span>
        )}
      </header>
      {stalledMs !== null && <p class="conflict">This queue {describeStall(stalledMs)}. Check its workers.</p>}
      <div class="counts">
        {ITEM_STATES.map((each) => (
          <button
            key={each}
            type="button"
            class={each === "dead" && dead.total ? "danger" : undefined}
            aria-pressed={each === state}
            onClick={() => setState(each)}
          >
            <strong>{view[each].total?.toLocaleString("en") ?? "?"}</strong> {each}
          </button>
        ))}
      </div>
      {hasActions && <BulkActions view={view} onChanged={onChanged} />}
      {items.length === 0 && <p class="hint">{total === null ? unknownText(state, view) : `No item is ${state}.`}</p>}
      <WithAddresses sessions={state === "running" ? running.items.map(({ consumer }) => consumer?.session) : []}>
        <NodeTable
          rows={items}
          total={total}
          columns={[ITEM_COLUMN, ...STATE_COLUMNS[state], ...(hasActions ? [actions] : [])]}
          onShowMore={onShowMore}
        />
      </WithAddresses>
    </section>
  );
}

function unknownText(state: ItemState, { waiting }: QueueView): string {
  if (state === "dead") return "You may not list these items.";
  if (waiting.total === null) return "You may not list all items, or the queue has too many shards to count them.";
  return "This queue has no locks at the default path, or you may not list them. Any running items count as waiting.";
}

function BulkActions({
  view: { path, dead },
  onChanged,
}: {
  readonly view: QueueView;
  readonly onChanged: () => void;
}) {
  const [first] = dead.items;
  if (first === undefined) return null;
  return (
    <div class="bulk-actions">
      {[RETRY, DELETE].map((action) => (
        <button
          key={action.verb}
          type="button"
          class={action === DELETE ? "danger" : undefined}
          onClick={() =>
            openDialog(<BulkDialog action={action} queue={path} parent={parentOf(first.path)} onChanged={onChanged} />)
          }
        >
          {action.verb} all
        </button>
      ))}
    </div>
  );
}

interface ActionsProps {
  readonly queue: string;
  readonly item: Item;
  readonly index: number;
  readonly onChanged: () => void;
}

function DeadLetterActions({ queue, item, index, onChanged }: ActionsProps) {
  const isSettled = useIsSettled(index);
  const [isBusy, setBusy] = useState(false);
  const name = itemName(item);
  const retry = async () => {
    setBusy(true);
    await attempt(async () => {
      await retryDeadLetter(queue, item.path);
      notify(`Item ${name} is back in the queue.`);
    });
    setBusy(false);
    onChanged();
  };
  const remove = async () => {
    await deleteNode(item.path, false);
    notify(`Deleted item ${name}.`);
    onChanged();
  };
  const confirmation = (
    <Dialog title={`Delete the dead item ${name}?`} action="Delete" isDangerous onSubmit={remove}>
      <p>It will never be processed.</p>
    </Dialog>
  );
  return (
    <span class="row-actions">
      <button
        type="button"
        aria-label={`Retry ${name}`}
        disabled={isBusy || !isSettled || isInvalid(item)}
        onClick={() => void retry()}
      >
        Retry
      </button>
      <button type="button" class="danger" aria-label={`Delete ${name}`} onClick={() => openDialog(confirmation)}>
        Delete
      </button>
    </span>
  );
}
