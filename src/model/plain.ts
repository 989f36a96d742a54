/**
 * A container has one of two forms. A plain one is what Docker Compose would make: its names lead to
 * its own address, and the engine publishes its ports. A balanced one is behind a virtual address
 * and the routing mesh. `src/core/orchestrator/DESIGN.md` says when a task changes its form.
 */
import { BALANCED_LABEL, followsCompose } from "./compose_labels.ts";
import { runsOneTask } from "./endpoint_options.ts";
import { managerBelow } from "./levels.ts";
import { hasSourceLabel } from "./port_source.ts";
import { modeOf } from "./service.ts";
import type { ServiceSpec } from "./service_spec.ts";
import { resumedSpec } from "./stopped.ts";
import type { View } from "./view.ts";

const PLAIN_LEVEL = 5;

/** Whether a service follows Compose, has one replica, and asks for nothing of the cluster. */
export function isPlain(spec: ServiceSpec): boolean {
  return followsCompose(spec.Labels) && modeOf(spec) === "replicated" && !spec.UpdateConfig &&
    spec.Labels?.[BALANCED_LABEL] === undefined && !hasSourceLabel(spec) &&
    runsOneTask(resumedSpec(spec) ?? spec);
}

/** Whether the service's next container is plain. An older manager would forget a task's form. */
export const getsPlainTasks = (view: View, spec: ServiceSpec): boolean =>
  isPlain(spec) && managerBelow(view, "kernel", PLAIN_LEVEL) === undefined;
