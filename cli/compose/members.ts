/** A start of a service also restarts its members, as those with `network_mode: service:vpn`. */
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { memberNames } from "@/src/model/services/sharing.ts";
import type { Deployment } from "@/src/features/stacks/records/model/stack.ts";
import { goesOn, leavable } from "../jobs/follow.ts";
import { type Extent, followDeployment } from "../stack/follow.ts";
import type { VerbContext } from "../verb.ts";
import { linesOf, verdictsOn } from "../jobs/readiness.ts";

export const isOwner = (spec: ServiceSpec): boolean => memberNames(spec).length > 0;

/**
 * Returns when the members of these services have followed them, or cannot. Names those that cannot.
 * @throws the signal's reason
 */
export async function untilMembersFollow(
  context: VerbContext,
  { Services: services, UpdatedAt: since, TimeoutMs: timeoutMs }: Deployment,
  signal: AbortSignal,
): Promise<void> {
  const all = await verdictsOn(context, { services, goal: "followed", since, timeoutMs, signal });
  for (const line of linesOf(all, "met")) context.warn(line);
}

/** Follows a deployment of `fleet up`, and then the members of its services. */
export const followWithMembers = async (
  context: VerbContext,
  deployment: Deployment,
  how: Extent & { readonly quiet?: boolean | undefined },
): Promise<number> =>
  await leavable(
    context,
    () => [goesOn({ Kind: "deployment", Stack: deployment.Stack })],
    async (signal) => {
      const code = await followDeployment(context, deployment, { ...how, signal });
      if (!code) await untilMembersFollow(context, deployment, signal);
      return code;
    },
  );
