/** The responses of `GET /v1/recipes`. The gateway recognizes the layouts. */

export interface NodeSummary {
  readonly path: string;
  /** The owner of an ephemeral node. */
  readonly session: string | null;
  /** Null, like `data`, if the user may not read the node. */
  readonly createdMs: number | null;
  /** The start of the data. `text` is null if it is binary, or is omitted because of its size. */
  readonly data: {
    readonly text: string | null;
    readonly isTruncated: boolean;
    readonly isOmitted: boolean;
    readonly sizeBytes: number;
  } | null;
}

export interface Instance {
  readonly address: string | null;
  readonly port: number | null;
  readonly sslPort: number | null;
  readonly enabled: boolean;
  readonly serviceType: string;
}

export interface ServiceView {
  readonly type: "service";
  readonly total: number;
  readonly instances: readonly (NodeSummary & { readonly instance: Instance | null })[];
}

export interface ContendersView {
  readonly type: "election" | "lock" | "semaphore";
  readonly total: number;
  readonly holders: number;
  readonly contenders: readonly (NodeSummary & { readonly isHolder: boolean; readonly isShared: boolean })[];
}

export interface GroupView {
  readonly type: "group";
  readonly total: number;
  readonly members: readonly NodeSummary[];
}

export interface Item extends NodeSummary {
  readonly id: string | null;
  readonly failures: number;
  /** Only delayed items have this field. Likewise, only running items have a consumer, and only dead ones an error. */
  readonly dueMs?: number;
  readonly consumer?: NodeSummary | null;
  readonly error?: string | null;
}

export const ITEM_STATES = ["waiting", "delayed", "running", "dead"] as const;
export type ItemState = (typeof ITEM_STATES)[number];

export type QueueView = { readonly type: "queue"; readonly path: string; readonly oldestMs: number | null } & Readonly<
  Record<ItemState, { readonly total: number | null; readonly items: readonly Item[] }>
>;

export type RecipeView = ServiceView | ContendersView | GroupView | QueueView;
