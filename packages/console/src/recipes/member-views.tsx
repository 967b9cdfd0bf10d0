/** The views of recipes whose nodes stand for processes: services, elections, locks and groups. */
import type { ComponentChildren } from "preact";
import { WithAddresses } from "../clients/session-link.tsx";
import { formatCount } from "../components/format.ts";
import { nameOf } from "../gateway/nodes.ts";
import {
  ageColumn,
  CLIENT_COLUMN,
  type Column,
  dataColumn,
  NodeLink,
  NodeTable,
  type NodeTableProps,
} from "./node-table.tsx";
import type { ContendersView, GroupView, Instance, NodeSummary, ServiceView } from "./views.ts";

export interface ViewProps<View> {
  readonly view: View;
  readonly onShowMore: (() => void) | undefined;
}

function MembersPanel<Row extends NodeSummary>({
  title,
  summary,
  children,
  ...table
}: NodeTableProps<Row> & { readonly title: string; readonly summary: string; readonly children?: ComponentChildren }) {
  return (
    <section class="panel recipe" aria-label={title}>
      <header>
        <h2>{title}</h2>
        <span class="muted">{summary}</span>
      </header>
      {children}
      <WithAddresses sessions={table.rows.map(({ session }) => session)}>
        <NodeTable {...table} />
      </WithAddresses>
    </section>
  );
}

function endpointOf({ address, port, sslPort }: Instance): string {
  const host = address?.includes(":") ? `[${address}]` : (address ?? "(no address)");
  if (port === null) return sslPort === null ? host : `${host}:${sslPort} (TLS)`;
  return sslPort === null ? `${host}:${port}` : `${host}:${port}, TLS ${sslPort}`;
}

const INSTANCE_COLUMN: Column<ServiceView["instances"][number]> = {
  title: "Address",
  cell: ({ instance, ...node }) => (
    <>
      <NodeLink node={node}>{instance === null ? nameOf(node.path) : endpointOf(instance)}</NodeLink>
      {instance === null && node.data?.isOmitted === false && <span class="tag danger">invalid</span>}
      {instance?.enabled === false && <span class="tag danger">disabled</span>}
      {instance !== null && instance.serviceType !== "DYNAMIC" && (
        <span class="tag">{instance.serviceType.toLowerCase()}</span>
      )}
    </>
  ),
};

export function ServicePanel({ view: { total, instances }, onShowMore }: ViewProps<ServiceView>) {
  return (
    <MembersPanel
      title="Service"
      summary={formatCount(total, "instance")}
      rows={instances}
      total={total}
      columns={[INSTANCE_COLUMN, dataColumn("Payload"), CLIENT_COLUMN, ageColumn("Registered")]}
      onShowMore={onShowMore}
    />
  );
}

const WORDS = {
  election: { title: "Election", holder: "leader", waiter: "candidate" },
  lock: { title: "Lock", holder: "holder", waiter: "waiter" },
  semaphore: { title: "Semaphore", holder: "lease", waiter: "waiter" },
} as const;

export function ContendersPanel({ view: { type, total, holders, contenders }, onShowMore }: ViewProps<ContendersView>) {
  const { title, holder, waiter } = WORDS[type];
  const roleColumn: Column<ContendersView["contenders"][number]> = {
    title: "Role",
    cell: (contender, index) => (
      <>
        <NodeLink node={contender}>
          {contender.isHolder ? (
            <span class="tag primary">{holder}</span>
          ) : (
            `${waiter} ${Math.max(1, index + 1 - holders)}`
          )}
        </NodeLink>
        {contender.isShared && <span class="tag">shared</span>}
      </>
    ),
  };
  return (
    <MembersPanel
      title={title}
      summary={`${formatCount(holders, holder)}, ${formatCount(total - holders, waiter)}`}
      rows={contenders}
      total={total}
      columns={[roleColumn, dataColumn("Data"), CLIENT_COLUMN, ageColumn("Joined the queue")]}
      onShowMore={onShowMore}
    >
      {type === "lock" && !contenders.some(({ isShared }) => isShared) && (
        <p class="hint">Curator's LeaderSelector and kazoo's Election look the same. Their leader is the holder.</p>
      )}
    </MembersPanel>
  );
}

const MEMBER_COLUMN: Column<NodeSummary> = {
  title: "Member",
  cell: (node) => <NodeLink node={node}>{nameOf(node.path)}</NodeLink>,
};

export function GroupPanel({ view: { total, members }, onShowMore }: ViewProps<GroupView>) {
  return (
    <MembersPanel
      title="Group"
      summary={formatCount(total, "member")}
      rows={members}
      total={total}
      columns={[MEMBER_COLUMN, dataColumn("Data"), CLIENT_COLUMN, ageColumn("Joined")]}
      onShowMore={onShowMore}
    />
  );
}
