/** The hook through which the feature `updates` makes a deployment safe. */
import type { ControlContext } from "@/src/core/control/context.ts";
import { controlFeatures } from "@/src/core/control/feature.ts";
import type { View } from "@/src/model/view.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { UpdatePlan } from "../../request/safe_update.model.ts";
import type { CheckpointShare } from "@/src/features/volumes/checkpoints/checkpoint.model.ts";
import type { DeployCall } from "../deploy_arguments.model.ts";

interface SafeUpdates {
  /**
   * Says how a deployment that writes these specs is made safe. Undefined for an ordinary one.
   * @param isWanted the person's choice, if there is one
   */
  plan(
    view: View,
    stack: string,
    specs: readonly ServiceSpec[],
    isWanted: boolean | undefined,
  ): UpdatePlan | undefined;
  /** The data that the checkpoint would cover. */
  dataToCheckpoint(view: View, stack: string, specs: readonly ServiceSpec[]): CheckpointShare[];
  /**
   * Checks that the update may run while no person watches, as when Git deploys.
   * @throws FleetError conflict if the checkpoint would lack data that the person has not excluded
   */
  checkUnattended(view: View, stack: string, specs: readonly ServiceSpec[]): void;
  /** Starts the job that makes the checkpoint and then the deployment. Returns the job's id. */
  begin(context: ControlContext, deployment: DeployCall): { id: string };
}

declare module "@/src/core/control/feature.ts" {
  interface ControlFeature {
    readonly safeUpdates?: SafeUpdates;
  }
}

/** The hook's implementation. Undefined if no feature provides it. */
export const safeUpdatesOf = (view: View): SafeUpdates | undefined =>
  controlFeatures(view).find(({ safeUpdates }) => safeUpdates)?.safeUpdates;
