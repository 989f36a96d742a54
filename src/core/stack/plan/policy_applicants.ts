/**
 * Finds the parts of a plan that need the permission of the cluster's policy, called "applicants":
 * containers with access to the host, and new networks with addresses in the LAN.
 */
import { type Applicant, lanApplicant, policyNeeds } from "../../../model/access/host_access.ts";
import type { StackPlan } from "./plan.ts";
import { LAN_DRIVERS } from "../../../model/networks/node_networks.ts";

/**
 * The plan's new and changed services that need something from the cluster's policy. The policy is
 * checked before any change is made, so that a deployment does not stop halfway.
 */
export function applicantsOf({ services, createNetworks }: StackPlan): Applicant[] {
  const lans = createNetworks.filter(({ Driver }) => LAN_DRIVERS.includes(Driver));
  // `policyNeeds` is a generator. It is done at once for a container that needs no permission.
  const containers = services.filter(({ step }) => step !== "none")
    .map(({ name, spec }) => ({ service: name, container: spec.TaskTemplate?.ContainerSpec ?? {} }))
    .filter(({ container }) => !policyNeeds(container).next().done);
  return [...containers, ...lans.map(({ Name }) => lanApplicant(Name))];
}
