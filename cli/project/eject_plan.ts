/** What Docker Compose expects of a project's data, and the plan of `fleet eject`. */
import { FleetError } from "@/src/base/errors.ts";
import { nameOf } from "@/src/core/stack/naming.ts";
import {
  keyParts,
  mountsOf,
  pathOf,
  unnamedVolumes,
} from "@/src/core/stack/convert/unnamed_volumes.ts";
import type { StackInput } from "@/src/features/stacks/read/client/stack_input.ts";
import type { EjectPlan, EjectRequest } from "@/src/features/stacks/takeover/eject.model.ts";
import { PROJECT_LABEL } from "@/src/model/stacks/compose_labels.ts";
import { cleanPath, commonMounts, dataTitle } from "@/src/model/data/task_data.ts";
import { bytesText } from "../render/text.ts";
import { type OldContainer, replicaNumber } from "./compose_project.ts";

export function composeSide(
  { desired: { name: stack, services }, file, request, unsent }: StackInput,
): Omit<EjectRequest, "Deploy"> {
  const labelsOf = (name: string) => {
    const [key, entry] = Object.entries(file.volumes)
      .find(([key, entry]) => !entry.external && nameOf(stack, key, entry) === name) ?? [];
    return key && { ...entry?.labels, [PROJECT_LABEL]: stack, "com.docker.compose.volume": key };
  };
  const paths = request.Folder.Paths ?? unsent;
  const Mounts = services.flatMap((spec) =>
    mountsOf(spec).flatMap((mount) => {
      const { Source = "", Type } = mount;
      const Target = pathOf(mount);
      if (Source === "" || Object.hasOwn(unnamedVolumes(spec), Target)) return [];
      const Name = commonMounts({ ContainerSpec: { Mounts: [mount] } })[0]?.name ?? "";
      const Path = paths.find(({ source }) => source === Source)?.relative;
      const Labels = Type === "volume" && labelsOf(Source);
      const place = { Service: spec.Name!, Target, Source, Name };
      return { ...place, ...(Path && { Path }), ...(Labels && { Labels }) };
    })
  );
  const counts = services.map(({ Name, Mode }) => [Name!, Mode?.Replicated?.Replicas ?? 1]);
  return { Mounts, Replicas: Object.fromEntries(counts) };
}

/**
 * Containers of Compose can stay only if they have the stack's data, as after an earlier run.
 * @throws FleetError conflict
 */
export function checkContainers(
  stack: string,
  containers: readonly OldContainer[],
  { Data, Anonymous, Node }: EjectPlan,
  isDown: boolean,
): void {
  const coming = Data.filter((one) => one.Node !== Node || one.Name !== one.To);
  for (const container of containers) {
    const { name, service, mounts, runs, isOneOff } = container;
    const number = String(replicaNumber(container, containers));
    const at = (path: string) => mounts.find(({ Destination }) => cleanPath(Destination) === path);
    const [, own] = Object.entries(isOneOff ? {} : Anonymous[service] ?? {})
      .filter(([key]) => keyParts(key).replica === number)
      .find(([key, volume]) => at(keyParts(key).path)?.Name !== volume) ?? [];
    const other = own ??
      coming.find(({ To }) => mounts.some(({ Name, Source }) => (Name || Source) === To))?.Name;
    if (other === undefined && (isDown || !runs)) continue;
    const why = other === undefined
      ? "runs beside the stack"
      : `does not have the stack's ${dataTitle(other)}`;
    throw new FleetError(
      "conflict",
      `container ${name} of Docker Compose ${why}: to go on with the stack's data, run "docker compose -p ${stack} down" first`,
    );
  }
}

export function ejectLines(
  stack: string,
  { Node: here, Data, Left, Repo }: EjectPlan,
  services: readonly string[],
): string[] {
  return [
    `fleet hands ${stack} back to Docker Compose on ${here}:`,
    ...services.map((name) => `service ${name}: is removed`),
    ...Data.flatMap(({ Name, To, Node, Bytes, Replaces = [] }) => {
      const steps = [
        ...Node === here ? [] : [`moves here from ${Node}${Bytes ? ` (${bytesText(Bytes)})` : ""}`],
        ...To === Name ? [] : [`becomes ${To}`],
      ];
      return [
        `${dataTitle(Name)}: ${steps.join(", and ") || "is here"}`,
        ...Replaces.map((name) => `    what ${here} has in ${dataTitle(name)} is set aside`),
      ];
    }),
    ...Left.map(({ Name, Node }) => `${dataTitle(Name)} on ${Node}: Compose does not mount it`),
    "Files that a container has outside this data are removed with it.",
    "The stack's domains end, and so do its scheduled stack backups. Schedules of single volumes continue.",
    ...Repo
      ? [`The next commit deploys the stack again, unless you run "fleet repo rm ${Repo}".`]
      : [],
  ];
}
