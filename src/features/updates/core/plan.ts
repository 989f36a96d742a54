/** What a safe update covers, and what it cannot. */
import { STACK_LABEL } from "../../../core/stack/naming.ts";
import { isOnHost } from "../../../model/service_domains.ts";
import type { ServiceSpec } from "../../../model/service_spec.ts";
import { makesSameTasks } from "../../../model/significant_spec.ts";
import { commonMounts, dataTitle } from "../../../model/task_data.ts";
import type { View } from "../../../model/view.ts";
import type { StackPart } from "../../volumes/model/stack_backup.ts";
import { KEPT_DAYS } from "../model/update.ts";
import type { UpdatePlan } from "../model/update.ts";
import { checkpointsOf, servicesOf, withNetworkIds } from "./records.ts";
import { FleetError } from "../../../base/errors.ts";

interface Cover {
  readonly parts: readonly StackPart[];
  readonly leftOut: readonly string[];
  readonly elsewhere: readonly string[];
}

const namesOf = (parts: readonly StackPart[]): string[] => [...new Set(parts.map((p) => p.Name))];
export const titlesOf = (parts: readonly StackPart[]): string =>
  namesOf(parts).map(dataTitle).join(", ");

const withCurrent = (view: View, stack: string, specs: readonly ServiceSpec[]): ServiceSpec[] => [
  ...servicesOf(view, stack).map(({ Spec }) => Spec),
  ...specs,
];

/** The data that the stack's services write to now, or with `specs`. */
export function coverOf(view: View, stack: string, specs: readonly ServiceSpec[]): Cover {
  const all = checkpointsOf(view).dataOf(view, stack, withCurrent(view, stack, specs));
  const excluded = view.get("update", stack)?.Settings.Exclude ?? [];
  const included = namesOf(all.parts).filter((name) => !excluded.includes(name));
  const isIn = ({ Name }: StackPart) =>
    included.some((outer) => `${Name}/`.startsWith(`${outer}/`));
  const leftOut = namesOf(all.parts.filter((part) => !isIn(part)));
  return { parts: all.parts.filter(isIn), leftOut, elsewhere: all.elsewhere };
}

/**
 * An empty volume has no record until a task gets it, so visitors can write to data that the plan
 * did not know. It is not added here, because a person's rights were checked for the plan's data.
 * @throws FleetError conflict
 */
export function checkCovered(
  view: View,
  stack: string,
  specs: readonly ServiceSpec[],
  planned: readonly StackPart[],
): void {
  const added = coverOf(view, stack, specs).parts.filter(({ Name, NodeID }) =>
    !planned.some((one) => one.NodeID === NodeID && `${Name}/`.startsWith(`${one.Name}/`))
  );
  if (added.length === 0) return;
  throw new FleetError(
    "conflict",
    `the checkpoint lacks ${titlesOf(added)}, which came into use meanwhile: update again`,
  );
}

/** Undefined if the deployment is an ordinary one, also because it starts nothing new. */
export function planIfSafe(
  view: View,
  stack: string,
  specs: readonly ServiceSpec[],
  isWanted: boolean | undefined,
): UpdatePlan | undefined {
  if (!(isWanted ?? view.get("update", stack)?.Settings.Always)) return undefined;
  const isNew = (spec: ServiceSpec) => {
    const old = view.byName("service", spec.Name ?? "");
    return !old || !makesSameTasks(old.Spec, withNetworkIds(view, spec));
  };
  if (!specs.some(isNew)) return undefined;
  const isFirst = servicesOf(view, stack).length === 0 &&
    coverOf(view, stack, specs).parts.length === 0;
  if (isFirst) return undefined;
  for (const spec of specs) checkImageStays(view, spec);
  return planUpdate(view, stack, specs);
}

/** A build on the engine has moved the tag, and only a forced update starts it. */
function checkImageStays(view: View, { Name = "", TaskTemplate: next }: ServiceSpec): void {
  const old = view.byName("service", Name)?.Spec.TaskTemplate;
  const image = old?.ContainerSpec?.Image ?? "@";
  const isForced = (old?.ForceUpdate ?? 0) !== (next?.ForceUpdate ?? 0);
  if (!isForced || image.includes("@") || image !== next?.ContainerSpec?.Image) return;
  throw new FleetError(
    "conflict",
    `${Name} has no way back, because its old and new image are both ${image}: build it with build:, give the new one another tag, or use --safe=false`,
  );
}

export function planUpdate(view: View, stack: string, specs: readonly ServiceSpec[]): UpdatePlan {
  const { parts, leftOut, elsewhere } = coverOf(view, stack, specs);
  const unpinned = servicesOf(view, stack).map(({ Spec }) =>
    Spec.TaskTemplate?.ContainerSpec?.Image ?? ""
  )
    .filter((image) => !image.includes("@"));
  const stays = "the way back leaves it as it is";
  const known = [...namesOf(parts), ...leftOut, ...elsewhere];
  const empty = specs.flatMap(({ TaskTemplate }) => commonMounts(TaskTemplate))
    .filter(({ name, writes }) => writes && !known.some((one) => `${name}/`.startsWith(`${one}/`)));
  const isDown = servicesOf(view, stack).length === 0;
  const Warnings = [
    ...isDown
      ? [`${stack} is down: its ports cannot be compared, and the way back leaves it down`]
      : [],
    ...leftOut.map((name) => `${dataTitle(name)} is left out: ${stays}`),
    ...[...new Set(unpinned)].map((image) =>
      `${image} has no digest: the way back starts what this tag names then`
    ),
    ...new Set(
      empty.map(({ name }) =>
        `${
          dataTitle(name)
        } has no known data to save: the way back leaves what the new version writes there`
      ),
    ),
    ...elsewhere.map((name) => `${dataTitle(name)} is shared with others: ${stays}`),
  ];
  if (parts.length === 0) {
    const line = "The tasks are replaced without a pause. If the new version fails, the old one " +
      "comes back.";
    return { Data: [], Lines: [line], Warnings };
  }
  const open = openEntrances(view, stack, withCurrent(view, stack, specs));
  return {
    Data: namesOf(parts),
    Lines: [
      `Checkpoint, kept for ${KEPT_DAYS} days: ${titlesOf(parts)}.`,
      `${stack} is closed to visitors until the new version has proved to work. If it fails, the ` +
      "old version and the checkpoint come back.",
      "The way back does not cover databases outside the stack, or mail that was sent.",
    ],
    Warnings: [
      ...Warnings,
      ...open.map((way) =>
        `fleet cannot close ${way}: the way back sets aside what comes in there`
      ),
    ],
  };
}

function openEntrances(view: View, stack: string, specs: readonly ServiceSpec[]): string[] {
  const foreign = [...view.all("service")].filter(({ Spec }) =>
    Spec.Labels?.[STACK_LABEL] !== stack
  )
    .flatMap(({ Spec }) => Spec.TaskTemplate?.Networks ?? []).map(({ Target }) => Target);
  const ways = specs.flatMap((spec) => {
    if (isOnHost(view, spec)) return [`${spec.Name}, which is on its host's network`];
    const ports = (spec.EndpointSpec?.Ports ?? []).filter((port) => port.PublishMode === "host")
      .map((port) => `port ${port.PublishedPort ?? port.TargetPort} of ${spec.Name} (mode=host)`);
    const networks = (withNetworkIds(view, spec).TaskTemplate?.Networks ?? [])
      .flatMap(({ Target = "" }) => view.get("network", Target) ?? [])
      .filter(({ ID, Spec }) => Spec.Labels?.[STACK_LABEL] !== stack || foreign.includes(ID))
      .map(({ Spec }) => `the network ${Spec.Name}, which others can use`);
    return [...ports, ...networks];
  });
  return [...new Set(ways)];
}
