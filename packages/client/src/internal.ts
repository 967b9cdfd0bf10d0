/** Helpers shared with the other Vivarium packages. They are not public API and may change in any release. */
export { errorMessage } from "@vivarium/core/base";
export { Patience, patiently, type Wanted } from "./patience.ts";
export {
  FOREVER,
  isOver,
  isReplaced,
  persist,
  persistIfThere,
  persistUnless,
  untilConnected,
} from "./persist.ts";
