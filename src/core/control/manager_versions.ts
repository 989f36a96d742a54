import { FleetError } from "../../base/errors.ts";
import { nodeName } from "../../model/node.ts";
import { managerWithout } from "../../model/view.ts";
import type { View } from "../../model/view.ts";

/**
 * Throws if any manager is too old for the feature `what`, because that manager would halt on an
 * unknown log entry. A manager supports the feature if its node's description has `field`. Domains
 * and accounts have no field of their own. They use `Volumes`, because a manager that does not
 * support volumes supports neither domains nor accounts.
 * @throws FleetError unavailable
 */
export function checkManagersKnow(
  view: View,
  what: string,
  field: "Volumes" | "Images" = "Volumes",
): void {
  const node = managerWithout(view, field);
  if (!node) return;
  throw new FleetError(
    "unavailable",
    `manager ${
      nodeName(node)
    } has a version of fleet that does not know ${what}: upgrade it first (fleet upgrade --all)`,
  );
}
