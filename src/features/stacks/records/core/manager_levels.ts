/** Refuses work on stacks while a manager's release is too old for it. */
import { checkManagersKnow } from "@/src/core/control/manager_versions.ts";
import type { View } from "@/src/model/view.ts";
import { checkFloor } from "@/src/model/cluster/floor.ts";

/**
 * Checks that all managers are new enough to store the tables of stacks. They need no more
 * to finish or cancel a deployment, or to take a stack down.
 * @throws FleetError unavailable
 */
export const checkManagersStore = (view: View): void =>
  checkManagersKnow(view, "stacks", "stored stacks", 3);

/** Refuses a deployment while a manager's version is too old. @throws FleetError unavailable */
export const checkManagersDeploy = (view: View): void => checkFloor(view, "deployments");
