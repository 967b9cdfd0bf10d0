/**
 * The types of the gateway's JSON responses, for the console. They derive from the schemas of the routes. The package exports
 * this file only as types, so an import that would put gateway code into the console's bundle fails the build.
 */
import type { NodeResponse, StatSchema } from "./node-json.ts";
import type { JsonOf } from "./reply.ts";
import type { AclPreview } from "./routes/acl-preview.ts";
import type { AclList } from "./routes/acls.ts";
import type { ChildrenResponse } from "./routes/children.ts";
import type {
  AddressesResponse,
  ClientResponse,
  ClientsResponse,
  EnsembleResponse,
  MetricsResponse,
} from "./routes/ensemble.ts";
import type { HistoryResponse } from "./routes/history.ts";
import type { LocksResponse } from "./routes/locks.ts";
import type { MultiResponse } from "./routes/multi.ts";
import type { OverviewResponse, RecipeResponse, ServicesResponse } from "./routes/recipes.ts";
import type { SignInStatus } from "./routes/sign-ins.ts";
import type { TenantsResponse } from "./routes/tenants.ts";

export type { NodeEvent } from "./events/node-event.ts";

/** The Stat of a znode. */
export type Stat = JsonOf<typeof StatSchema>;

/** The JSON of each endpoint, by its address below /v1/. */
export interface Responses {
  readonly nodes: JsonOf<typeof NodeResponse>;
  readonly children: JsonOf<typeof ChildrenResponse>;
  readonly acl: JsonOf<typeof AclList>;
  readonly "acl-preview": JsonOf<typeof AclPreview>;
  readonly multi: JsonOf<typeof MultiResponse>;
  readonly history: JsonOf<typeof HistoryResponse>;
  readonly locks: JsonOf<typeof LocksResponse>;
  readonly recipes: JsonOf<typeof RecipeResponse>;
  readonly services: JsonOf<typeof ServicesResponse>;
  readonly overview: JsonOf<typeof OverviewResponse>;
  readonly ensemble: JsonOf<typeof EnsembleResponse>;
  readonly "ensemble/metrics": JsonOf<typeof MetricsResponse>;
  readonly "ensemble/addresses": JsonOf<typeof AddressesResponse>;
  readonly "ensemble/clients": JsonOf<typeof ClientsResponse>;
  readonly "ensemble/clients/{session}": JsonOf<typeof ClientResponse>;
  readonly "ensemble/tenants": JsonOf<typeof TenantsResponse>;
  readonly "sign-in": JsonOf<typeof SignInStatus>;
}
