import { FleetError } from "../../base/errors.ts";
import { nodeName } from "../../model/node.ts";
import type { View } from "../../model/view.ts";

/**
 * Throws if any manager is too old for the feature `what`, because that manager would halt on an
 * unknown log entry. `field` is the part of a node's description that shows support. Domains and
 * accounts have no field of their own: a manager without `Volumes` lacks them too.
 * @throws FleetError unavailable
 */
export function checkManagersKnow(
  view: View,
  what: string,
  field: "Volumes" | "Images" = "Volumes",
): void {
  for (const node of view.all("node")) {
    if (node.Role !== "manager" || !node.Description || node.Description[field]) continue;
    throw new FleetError(
      "unavailable",
      `manager ${
        nodeName(node)
      } has a version of fleet that does not know ${what}: upgrade it first (fleet upgrade --all)`,
    );
  }
}
