import { FleetError } from "../../base/errors.ts";
import type { ServiceSpec } from "../../model/services/service_spec.ts";
import { MAX_SHARING, memberNames, ownerNames, sharingOf } from "../../model/services/sharing.ts";
import { isSameStack, matesOf } from "../../model/services/sharing_group.ts";
import type { View } from "../../model/view.ts";

/**
 * Refuses a service that can never join its owners. The scheduler checks each owner again.
 * @throws FleetError invalid
 */
export function checkOwners(view: View, spec: ServiceSpec): void {
  if (sharingOf(spec.TaskTemplate?.ContainerSpec).length + memberNames(spec).length === 0) return;
  for (const name of ownerNames(spec.TaskTemplate)) {
    const owner = view.byName("service", name);
    if (!owner || isSameStack(owner.Spec, spec)) continue;
    throw new FleetError(
      "invalid",
      `${spec.Name} cannot join ${name}, which is not in its stack: deploy both from one file`,
    );
  }
  if (matesOf(view, spec).length < MAX_SHARING) return;
  throw new FleetError(
    "invalid",
    `${spec.Name}: at most ${MAX_SHARING} services can share namespaces or volumes`,
  );
}
