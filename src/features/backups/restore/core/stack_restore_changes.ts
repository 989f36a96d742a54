/** Says what `fleet stack restore` will do to a stack's services, secrets and configs. */
import { PACKED_LABEL } from "@/src/model/project_files/packed_files.ts";
import { hadEnded } from "@/src/model/tasks/past_task.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { ownerNames } from "@/src/model/services/sharing.ts";
import { isStopped } from "@/src/model/services/stopped.ts";
import type { View } from "@/src/model/view.ts";
import { withShortDigest } from "@/src/model/images/image_digest.ts";
import type { StackRecord, StackState } from "../../records/model/stack_backup.ts";
import { keepsPresentValue } from "@/src/model/files/replaced_secrets.ts";
import { isReplaced } from "./state_writes.ts";
import { stateOf } from "../../save/core/stack_state.ts";

/** One line for each service that is in the backup or runs now. */
export function serviceLines(view: View, { Stack: stack, State: saved }: StackRecord): string[] {
  const running = stateOf(view, stack).Services;
  const restored = saved.Services.map((spec) => {
    const present = running.find(({ Name }) => Name === spec.Name);
    return `service ${spec.Name}: ${serviceChange(spec, present, saved)}`;
  });
  const removed = running
    .filter((present) => !saved.Services.some(({ Name }) => Name === present.Name))
    .map(({ Name }) => `service ${Name}: is removed`);
  return [...restored, ...removed];
}

function serviceChange(
  spec: ServiceSpec,
  present: ServiceSpec | undefined,
  saved: StackState,
): string {
  if (isStopped(spec)) return "stays stopped, as it was then";
  if (staysEnded(spec, saved)) return "had ended, and does not run again";
  const image = imageText(spec);
  if (!present) return `comes back, with ${image}`;
  if (imageText(present) !== image) return `gets ${image} instead of ${imageText(present)}`;
  if (JSON.stringify(present) === JSON.stringify(spec)) return "starts anew";
  return "starts anew, with its settings of then";
}

/**
 * Whether all of the service's replicas had ended at the backup. Such a service runs again only if
 * others share its volumes or namespaces, because they need its container.
 */
function staysEnded(spec: ServiceSpec, saved: StackState): boolean {
  const ended = saved.Past?.filter((task) => task.Service === spec.Name && hadEnded(task)) ?? [];
  if (ended.length < Math.max(1, spec.Mode?.Replicated?.Replicas ?? 1)) return false;
  return !saved.Services.some(({ TaskTemplate }) => ownerNames(TaskTemplate).includes(spec.Name!));
}

/** The service's image, with its digest cut to 12 digits. */
const imageText = (spec: ServiceSpec): string =>
  withShortDigest(spec.TaskTemplate?.ContainerSpec?.Image);

/** One warning for each secret or config whose value has changed since the backup. */
export function fileWarnings(view: View, saved: StackState): string[] {
  return saved.Files.flatMap((file) => {
    const { Kind, Name, ID, Spec } = file;
    const present = view.byName(Kind, Name);
    if (!present) return [];
    const isCopyOfProjectFiles = PACKED_LABEL in (present.Spec.Labels ?? {});
    if (isCopyOfProjectFiles) return [];
    // A backup has the values of the stack's own secrets and configs only.
    if (!Spec) {
      if (present.ID === ID) return [];
      return `${Kind} ${Name} is external and was replaced after the backup: it keeps its present value`;
    }
    if (Spec.Data === present.Spec.Data) return [];
    if (isReplaced(view, file)) {
      return `${
        keepsPresentValue(Name)
      }: if the data needs that one, run fleet down and fleet secret rm ${Name}, and then restore`;
    }
    return `${Kind} ${Name} gets its value of then`;
  });
}
