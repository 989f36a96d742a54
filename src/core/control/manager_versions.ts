import { FleetError } from "../../base/errors.ts";
import { nodeName } from "../../model/node.ts";
import type { View } from "../../model/view.ts";

/**
 * Throws if any manager runs a version of fleet that does not support volumes. Such a manager would
 * halt on a log entry that it does not know. The same check guards other features that this version
 * lacks, such as domains and accounts. `what` is the feature's name in the error message.
 * @throws FleetError unavailable
 */
export function checkVolumeManagers(view: View, what = "volumes"): void {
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
