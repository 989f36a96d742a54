import type { NextStep } from "../../model/app_verdict.ts";
import type { Service } from "../../model/services/service.ts";
import { followsCompose } from "../../model/stacks/compose_labels.ts";

/**
 * An app with a Compose file is changed there, or its next deployment would undo the change.
 * Undefined for other services.
 * @param what such as `To correct the name`
 */
export function fileStep({ Spec }: Service, what: string): NextStep | undefined {
  if (!followsCompose(Spec.Labels)) return undefined;
  return { Aim: `${what}, edit the app's Compose file and deploy it`, Command: "fleet up" };
}

/** The step that changes a setting of a service: in its file, or else with `Command`. */
export const changeStep = (service: Service, what: string, Command: string): NextStep =>
  fileStep(service, what) ?? { Aim: what, Command };
