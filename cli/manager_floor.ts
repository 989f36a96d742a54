/**
 * Refuses the commands that could do harm on a manager older than 0.6.0, which lacks some routes
 * and ignores fields that it does not know.
 */
import { FleetError } from "@/src/base/errors.ts";
import { isOlder } from "@/src/base/versions.ts";
import type { ApiClient } from "@/src/client/client.ts";
import { fleetInfo } from "@/src/client/fleet_info.ts";
import type { StackDetails } from "@/src/features/stacks/overview/listed_stack.model.ts";
import { FLOOR_VERSION, tooOldSentence } from "@/src/model/cluster/floor.ts";

/**
 * Refuses `work` if the manager that answers is older than 0.6.0. `work` is a noun, such as
 * "ordered stops".
 * @throws FleetError unavailable
 */
export async function checkManagerFloor(client: ApiClient, work: string): Promise<void> {
  const version = (await fleetInfo(client))?.Version;
  if (!version || !isOlder(version, FLOOR_VERSION)) return;
  throw new FleetError("unavailable", tooOldSentence("the manager", work));
}

/**
 * Refuses a deployment while any manager is older than 0.6.0, because it would deploy the files
 * without checking their meaning.
 * @throws FleetError unavailable
 */
export function checkManagersReadFiles(details: StackDetails): void {
  if (details.ChecksMeaning) return;
  throw new FleetError("unavailable", tooOldSentence("a manager", "deployments"));
}
