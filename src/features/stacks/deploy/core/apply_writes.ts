/**
 * Makes the planned writes of a deployment or of `fleet compose run` in the leader's transaction.
 */
import { FleetError } from "@/src/base/errors.ts";
import { performNoted } from "@/src/core/control/audit.ts";
import type { Asker, ControlContext } from "@/src/core/control/context.ts";
import { withoutSubnets } from "@/src/core/control/networks.ts";
import { checkNotHeld } from "@/src/model/stacks/stack_hold.ts";
import { storeStack } from "../../records/core/data_list.ts";
import { withOneOffs } from "../../records/core/stack_services.ts";
import { startProjectOn } from "../../placement/core/home.ts";
import type { DeployCall } from "../../plan/deploy_arguments.model.ts";
import { specsOf, withCurrentIds } from "../../writes/core/writes.ts";
import { foreignVolumes } from "../../data/core/foreign_volumes.ts";
import { storeOriginals } from "../../project_files/core/store_originals.ts";
import { currentVersion } from "../../versions/core/history.ts";

export type WritesCall = Pick<
  DeployCall,
  "name" | "writes" | "freed" | "basedOn" | "home" | "originals" | "claimsVolumes"
>;

/**
 * Performs the writes in their order.
 * @param asker the person whom the audit log names
 * @throws FleetError out-of-sequence if the stack has changed since the plan; unavailable while a
 * safe update or a restore works on the stack; conflict if another app has taken a volume
 */
export function applyWrites(context: ControlContext, call: WritesCall, asker?: Asker): null {
  const { tx } = context;
  const { name, writes = [], freed = [], basedOn, home } = call;
  // A safe update or a restore holds the services, which refuses all other changes.
  withOneOffs(tx, name).forEach(checkNotHeld);
  // `basedOn` is the number of the stack's version at the time of the plan.
  if (basedOn !== undefined && basedOn !== (currentVersion(tx, name)?.Number ?? 0)) {
    throw new FleetError("out-of-sequence", `${name} was deployed meanwhile: deploy it again`);
  }
  if (call.claimsVolumes) {
    const [refusal] = foreignVolumes(tx, name, specsOf({ writes }), new Map()).values();
    if (refusal !== undefined) throw new FleetError("conflict", refusal);
  }
  // These subnets are free again, although their nodes' last reports still list them.
  for (const { nodeId, subnet } of freed) withoutSubnets(tx, nodeId, [subnet]);
  // The stack notes the data of its services first, because the writes may remove the services.
  if (writes.length > 0) storeStack(tx, name);
  for (const write of writes) {
    // A service needs the ids that its secrets and configs have got from the earlier writes.
    const { method, args } = withCurrentIds(tx, write);
    performNoted(context, method, args, asker);
  }
  if (writes.length > 0 && home) startProjectOn(tx, name, home);
  // "Originals" are the project's own files that services mount directly from its folder.
  storeOriginals(tx, name, call.originals ?? {});
  return null;
}
