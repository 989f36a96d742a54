/**
 * What a person may change and see through the routes of safe updates. The leader later writes
 * specs without the person, so their rights are checked here first. A request without a person has
 * all rights.
 */
import { authorised } from "@/src/core/access/changes.ts";
import type { Person } from "@/src/model/access/person.ts";
import { type Audience, shownValues } from "@/src/model/access/shown_values.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import { planUpdate } from "./plan.ts";
import { servicesOf } from "../../job/core/records.ts";
import type { UpdateStatus } from "../../job/model/update.ts";
import { checkOwnData } from "@/src/core/access/feature.ts";
import type { DeploymentOrder } from "@/src/features/stacks/plan/deploy_arguments.model.ts";
import { withoutDigest } from "@/src/model/images/image_digest.ts";

type Writes = NonNullable<DeploymentOrder["writes"]>;

/**
 * Checks that the person may give this spec to its service. Returns the spec to store, which the
 * access rules may have adjusted.
 * @throws FleetError forbidden
 */
export function allowedSpec(
  view: View,
  person: Person | undefined,
  spec: ServiceSpec,
): ServiceSpec {
  if (!person) return spec;
  const service = view.byName("service", spec.Name ?? "");
  if (!service) return authorised(view, person, "service.create", { spec }).spec;
  const args = { id: service.ID, version: service.Version.Index, spec };
  return authorised(view, person, "service.update", args).spec;
}

/** A deployment's writes, after each update of a service has passed {@link allowedSpec}. */
export function allowedWrites(view: View, person: Person | undefined, writes: Writes): Writes {
  return writes.map((write) => {
    if (write.method !== "service.update") return write;
    return { ...write, args: { ...write.args, spec: allowedSpec(view, person, write.args.spec) } };
  });
}

/**
 * A schedule copies data and changes images without a person, so its author must be allowed to do
 * both. A made-up digest stands for the images to come.
 */
export function checkMaySchedule(view: View, person: Person | undefined, stack: string): void {
  checkOwnData(view, person, stack, planUpdate(view, stack, []).Data);
  for (const { Spec } of servicesOf(view, stack)) {
    const { ContainerSpec: container, ...task } = Spec.TaskTemplate ?? {};
    const Image = `${withoutDigest(container?.Image ?? "")}@sha256:${"0".repeat(64)}`;
    const TaskTemplate = { ...task, ContainerSpec: { ...container, Image } };
    allowedSpec(view, person, { ...Spec, TaskTemplate });
  }
}

/**
 * The status as this person may see it. A result can name files in the app's data, and only people
 * who may read the data see these names.
 */
export function visibleStatus(
  view: View,
  audience: Audience,
  status: UpdateStatus,
): UpdateStatus {
  const { Stack, Last } = status;
  if (!Last?.NewFiles) return status;
  const getsValues = shownValues(audience, Stack) !== "none";
  const NewFiles = Last.NewFiles
    .filter(({ Data }) => getsValues && mayReadData(view, audience.person, Stack, Data));
  return { ...status, Last: { ...Last, NewFiles } };
}

function mayReadData(view: View, person: Person | undefined, stack: string, data: string): boolean {
  if (!person || person.role === "administrator") return true;
  try {
    checkOwnData(view, person, stack, [data]);
    return true;
  } catch {
    return false;
  }
}
