/** The table in which each view lists its nodes, and the cells that they share. */
import type { ComponentChildren } from "preact";
import { SessionLink } from "../clients/session-link.tsx";
import { formatSize } from "../components/format.ts";
import { Time } from "../components/time.tsx";
import { isSecret } from "../node/data-formats.ts";
import { linkToNode } from "../router.ts";
import type { NodeSummary } from "./views.ts";

export interface Column<Row> {
  readonly title: string;
  readonly cell: (row: Row, index: number) => ComponentChildren;
  /** Whether the column takes the remaining width, and cuts off what does not fit. */
  readonly stretches?: boolean;
}

export interface NodeTableProps<Row> {
  readonly rows: readonly Row[];
  readonly total: number | null;
  readonly columns: readonly Column<Row>[];
  /** Undefined if no more rows can be requested. */
  readonly onShowMore: (() => void) | undefined;
}

export function NodeTable<Row extends NodeSummary>({ rows, total, columns, onShowMore }: NodeTableProps<Row>) {
  if (rows.length === 0) return null;
  const moreCount = total === null ? null : total - rows.length;
  return (
    <>
      <div class="table">
        <table>
          <thead>
            <tr>
              {columns.map(({ title }) => (
                <th key={title}>{title}</th>
              ))}
            </tr>
          </thead>
          <tbody>
            {rows.map((row, index) => (
              <tr key={row.path}>
                {columns.map(({ title, cell, stretches }) => (
                  <td key={title} data-title={title} class={stretches ? "stretch" : undefined}>
                    {cell(row, index)}
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {(moreCount === null || moreCount > 0) && (
        <p class="more muted">
          and {moreCount?.toLocaleString("en") ?? "possibly"} more{" "}
          {onShowMore !== undefined && (
            <button type="button" class="link" data-repeatable onClick={onShowMore}>
              Show more
            </button>
          )}
        </p>
      )}
    </>
  );
}

export function NodeLink({ node, children }: { readonly node: NodeSummary; readonly children: ComponentChildren }) {
  return (
    <a href={linkToNode(node.path)} title={node.path}>
      {children}
    </a>
  );
}

export function DataPreview({ node: { path, data } }: { readonly node: NodeSummary }) {
  if (data === null) return <span class="muted">permission denied</span>;
  if (data.sizeBytes === 0) return <span class="muted">–</span>;
  if (isSecret(path)) return <span class="muted">hidden</span>;
  if (data.isOmitted) return <span class="muted">{formatSize(data.sizeBytes)}, open the node to see it</span>;
  if (data.text === null) return <span class="muted">binary, {formatSize(data.sizeBytes)}</span>;
  const text = data.isTruncated ? `${data.text}…` : data.text;
  return <code title={text}>{text}</code>;
}

export const dataColumn = (title: string): Column<NodeSummary> => ({
  title,
  cell: (node) => <DataPreview node={node} />,
  stretches: true,
});
export const ageColumn = (title: string): Column<NodeSummary> => ({
  title,
  cell: ({ createdMs }) => <Time ms={createdMs} />,
});
export const CLIENT_COLUMN: Column<NodeSummary> = {
  title: "Client",
  cell: ({ session }) => <SessionLink session={session} />,
};
