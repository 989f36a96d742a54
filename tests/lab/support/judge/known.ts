/** The form of a difference that a list explains, and the questions that its entries ask. */
import type { Difference } from "./differences.ts";
import { activeTraits } from "./project.ts";
import type { Editable, Service, Trait } from "./project.ts";
import { mentions, projectAfter, verbOf } from "./script.ts";
import type { Script } from "./script.ts";

export interface Known {
  readonly name: string;
  /** A script that shows the difference, on one host unless `hosts` says otherwise. */
  readonly example: string;
  readonly hosts?: 2;
  /** Must be narrow: every difference that it accepts is hidden from the search. */
  readonly explains: (difference: Difference) => boolean;
}

/** Whether the step with the difference has one of these verbs. */
export const at = ({ step }: Difference, ...verbs: string[]): boolean =>
  verbs.includes(verbOf(step));

/** Whether this step or an earlier one has one of these verbs. */
export const after = ({ script }: Difference, ...verbs: string[]): boolean =>
  script.some((step) => verbs.includes(verbOf(step)));

export const hasFlag = ({ step }: Difference, ...flags: string[]): boolean =>
  step.kind === "compose" && step.args.some((arg) => flags.includes(arg));

/**
 * Whether the service has had one of these traits at a command, so that its container can have it.
 * For a difference of no service, any service counts.
 */
export function had(
  { script, service }: { script: Script; service?: Service | undefined },
  ...traits: Trait[]
): boolean {
  return script.some((step, i) => {
    if (step.kind !== "compose") return false;
    const project = projectAfter(script.slice(0, i));
    return (service ? [service] : Object.keys(project.services) as Service[])
      .some((name) => activeTraits(project, name).some((trait) => traits.includes(trait)));
  });
}

/** Whether a container is new where Compose's is not, or has lost its own files for that reason. */
export function isReplaced({ aspect, detail, compose, fleet }: Difference): boolean {
  return aspect === "container"
    ? fleet.includes("new") && compose !== "new"
    : aspect === "file" && detail!.startsWith("/tmp/") && fleet.includes("none");
}

/** Whether Compose has replaced a container, and fleet has not. */
export function isKept({ aspect, detail, compose, fleet }: Difference): boolean {
  return aspect === "container"
    ? compose.includes("new") && fleet !== "new"
    : aspect === "file" && /^\/(tmp|memory)\//.test(detail!) && compose === "none";
}

/** Whether the service has run until this step. */
export const wasRunning = ({ ranBefore, service }: Difference): boolean =>
  ranBefore.includes(service!);

/** Whether a step has added or dropped one of these traits after the first command. */
export function changed({ script, service }: Difference, ...traits: Trait[]): boolean {
  return script.slice(script.findIndex(({ kind }) => kind === "compose")).some((step) =>
    "traits" in step && step.service === service && step.traits.some((t) => traits.includes(t))
  );
}

export const edited = ({ script }: Difference, file: Editable): boolean =>
  script.some((step) => step.kind === "edit" && step.file === file);

export const fails = ({ aspect, fleet }: Difference): boolean =>
  aspect === "exit code" && fleet === "1";

export const names = ({ step }: Difference, service: Service): boolean => mentions(step, service);
