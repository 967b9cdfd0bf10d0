/** Accepts the files of a stopped server after a deliberate rollback: `vivarium repair --accept-data`. */
export { type Acceptance, type AcceptDataOptions, acceptData, type OtherMember } from "./accept-data.ts";
