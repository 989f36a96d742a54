/**
 * Keeps a deployer from reaching a host through a secret or config. A deployer may replace any of
 * these that no service with host access reads. An edit or a rollback must not give the replaced
 * one to such a service later.
 */
import { deployersReachHosts, hostAccessOf } from "@/src/core/access/host_access.ts";
import { controlFeatures } from "@/src/core/control/feature.ts";
import type { ServicePlan } from "@/src/core/stack/plan/plan.ts";
import { referencesOf } from "@/src/core/stack/plan/references.ts";
import { fileIds } from "@/src/model/files/file_versions.ts";
import type { View } from "@/src/model/view.ts";
import type { CheckContext } from "./check_context.ts";
import { accessFeatures } from "@/src/core/access/feature.ts";

/**
 * One refusal for each secret or config of the service that was replaced after the stored version
 * `base`. Those that the service has already are allowed.
 */
export function untrustedFiles(
  { view, input: { base }, draft }: CheckContext,
  { name, spec, step, current }: ServicePlan,
): string[] {
  if (!base?.Parts || step === "none") return [];
  // There is nothing to protect if the cluster has no deployers, or lets all of them reach the hosts.
  const keepsSome = accessFeatures(view).some((feature) => feature.keepsSomeFromHosts?.(view));
  if (!hasDeployers(view) || (deployersReachHosts(view) && !keepsSome)) return [];
  // The words for the service's access to its host. Undefined if it has none.
  const access = hostAccessOf(view, spec);
  if (access === undefined) return [];
  // A deployer cannot have replaced the files of a service that has host access already.
  const trustedSpec = current && hostAccessOf(view, current.Spec) ? current.Spec : {};
  // `Parts.Files` are the secrets and configs that the version has run with.
  const untrusted = base.Parts.Files.filter(({ Kind, Name, ID }) => {
    const idNow = view.byName(Kind, Name)?.ID ?? ID;
    if (idNow === ID) return false;
    if (!referencesOf(spec)[`${Kind}s`].includes(Name)) return false;
    if (fileIds(trustedSpec.TaskTemplate?.ContainerSpec, Kind).includes(idNow)) return false;
    // The deployment overwrites a replaced file if it has data for it.
    const hasOwnData = draft.files
      .some((file) => file.kind === Kind && file.name === Name && file.data !== undefined);
    return !hasOwnData;
  });
  return untrusted.map(({ Kind, Name }) =>
    `service ${name} has ${access}, and its ${Kind} ${Name} was replaced after version ${base.Number}: check it, and deploy the stack from its files`
  );
}

export function hasDeployers(view: View): boolean {
  return controlFeatures(view).some((feature) => feature.separatesStacks?.(view));
}
