import type { ACL } from "@vivarium/client";
import { checkOptions } from "@vivarium/client/internal";
import { checkAcl, checkFunction, describeValue } from "../core/arguments.ts";
import type { BackgroundOptions } from "../core/background-errors.ts";

/**
 * Validates the options of a recipe that maintains nodes in the background.
 * @param otherNames The valid options other than `acl` and `onError`.
 * @throws TypeError
 */
export function checkNodeOptions(
  recipe: string,
  options: BackgroundOptions & { acl?: ACL[] | undefined },
  otherNames: Readonly<Record<string, true>> = {},
): void {
  checkOptions(recipe, options, { ...otherNames, acl: true, onError: true });
  checkAcl(recipe, options.acl);
  if (options.onError !== undefined) checkFunction(`${recipe}: onError`, options.onError);
}

/**
 * Validates the data of a node.
 * @param example A correct call, for the message.
 * @throws TypeError
 */
export function checkNodeData(name: string, data: unknown, example: string): void {
  if (data === null || typeof data === "string" || data instanceof Uint8Array) return;
  throw new TypeError(
    `${name}: the data is ${describeValue(data)}; expected a string, bytes or null, as in ${example}`,
  );
}
