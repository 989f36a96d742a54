import { FleetError } from "../../base/errors.ts";
import { nodeName } from "../../model/node.ts";
import type { View } from "../../model/view.ts";

/**
 * Throws if any manager is too old to support volumes, because that manager would halt on an
 * unknown log entry. Such a manager also lacks other features, such as domains and accounts, so
 * those features use the same check. `what` is the feature's name in the error message.
 * @throws FleetError unavailable
 */
export function checkManagersKnow(view: View, what: string): void {
  for (const node of view.all("node")) {
    if (node.Role !== "manager" || !node.Description || node.Description.Volumes) continue;
    throw new FleetError(
      "unavailable",
      `manager ${
        nodeName(node)
      } has a version of fleet that does not know ${what}: upgrade it first (fleet upgrade --all)`,
    );
  }
}
