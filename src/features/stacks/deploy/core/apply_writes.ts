/**
 * Makes the planned writes of a deployment or of `fleet compose run` in the leader's transaction. A
 * "write" is one call that creates, updates or removes a service, network, secret or config.
 */
import { FleetError } from "@/src/base/errors.ts";
import { performNoted } from "@/src/core/control/audit.ts";
import type { Asker, ControlContext } from "@/src/core/control/context.ts";
import { checkManagersKnow } from "@/src/core/control/manager_versions.ts";
import { withoutSubnets } from "@/src/core/control/networks.ts";
import { checkNotHeld } from "@/src/model/stacks/stack_hold.ts";
import type { View } from "@/src/model/view.ts";
import { storeStack, withOneOffs } from "../../records/core/data_list.ts";
import { startProjectOn } from "../../placement/core/home.ts";
import type { DeploymentOrder } from "../../plan/model/deploy_arguments.ts";
import { withCurrentIds } from "../../writes/core/writes.ts";
import { storeOriginals } from "../../project_files/core/store_originals.ts";
import { currentVersion } from "../../versions/core/history.ts";

/**
 * The arguments of a deployment. `home` is given for a project that has no services yet: it is the
 * id of the node on which the project's services will run together.
 */
export type DeployCall = DeploymentOrder & { readonly home?: string };
export type WritesCall = Pick<
  DeployCall,
  "name" | "writes" | "freed" | "basedOn" | "home" | "originals"
>;

/**
 * Checks that all managers are new enough to store the tables of stacks. That is all that they need
 * to finish or cancel a deployment, or to take a stack down.
 * @throws FleetError unavailable
 */
export const checkManagersStore = (view: View): void =>
  checkManagersKnow(view, "stacks", "stored stacks", 3);

/**
 * Performs the writes in their order.
 * @param asker the person whom the audit log names
 * @throws FleetError out-of-sequence if the stack has changed since the plan; unavailable while a
 * safe update or a restore works on the stack
 */
export function applyWrites(context: ControlContext, call: WritesCall, asker?: Asker): null {
  const { tx } = context;
  const { name, writes = [], freed = [], basedOn, home } = call;
  checkManagersStore(tx);
  // A safe update or a restore "holds" the services, which refuses all other changes.
  withOneOffs(tx, name).forEach(checkNotHeld);
  // `basedOn` is the number of the stack's version at the time of the plan.
  if (basedOn !== undefined && basedOn !== (currentVersion(tx, name)?.Number ?? 0)) {
    throw new FleetError("out-of-sequence", `${name} was deployed meanwhile: deploy it again`);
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
