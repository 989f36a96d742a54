/** Decides what a takeover keeps, and whether it is safe. */
import { FleetError } from "@/src/base/errors.ts";
import { volumeKey, volumeName } from "@/src/core/stack/convert/unnamed_volumes.ts";
import { replicaVolume } from "@/src/model/data/replica_volumes.ts";
import type { DesiredStack } from "@/src/core/stack/convert/desired.ts";
import { composeName } from "@/src/model/containers/container_name.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { cleanPath, dataTitle, isDataName } from "@/src/model/data/task_data.ts";
import { isAnonymous } from "@/src/model/data/volume.ts";
import { intToIPv4, parseCidr } from "@/src/base/cidr.ts";
import { type OldContainer, type OldNetwork, replicaNumber } from "./compose_project.ts";
import type { Takeover } from "./takeover_record.ts";
import type { Proxies } from "@/src/features/stacks/docker_config/proxies.model.ts";
import type { DeployRequest, ShownPlan } from "@/src/features/stacks/request/request.model.ts";

/** Joins the engine's state with the record, which knows the state before an unfinished takeover. */
export function takeoverOf(
  found: readonly OldContainer[],
  networks: readonly OldNetwork[],
  recorded: Takeover,
): Takeover {
  const containers = found.map((now) => recorded.containers.find(({ id }) => id === now.id) ?? now);
  const volumes = { ...recorded.volumes };
  const services = Map.groupBy(
    containers.filter(({ isOneOff }) => !isOneOff),
    ({ service }) => service,
  );
  for (const [service, ofService] of services) {
    const own = ofService.flatMap((container) => anonymousVolumes(container, containers));
    if (own.length > 0) volumes[service] = Object.fromEntries(own);
  }
  const byName = new Map([...recorded.networks, ...networks].map((each) => [each.Name, each]));
  return { containers, networks: [...byName.values()], volumes };
}

/** The keys and names of the container's anonymous volumes. */
function anonymousVolumes(container: OldContainer, all: readonly OldContainer[]): string[][] {
  const number = replicaNumber(container, all);
  return container.mounts.flatMap(({ Name = "", Destination }) => {
    const path = cleanPath(Destination);
    // After `fleet eject`, the container has the volumes that fleet has named.
    const isNamedByFleet = number === 1 && Name === volumeName({ Name: container.service }, path);
    return isAnonymous(Name) || isNamedByFleet ? [[volumeKey(number, path), Name]] : [];
  });
}

/** What the plan of the manager must know of a takeover. */
export function takeoverRequest(
  { containers, networks, volumes }: Takeover,
  proxies: ReadonlyMap<string, Proxies>,
): NonNullable<DeployRequest["Takeover"]> {
  return {
    Containers: containers.map(({ id, service, image }) => (
      { Service: service, Image: image.name, ImageID: image.id, Proxies: proxies.get(id) ?? {} }
    )),
    Networks: networks.map(({ Name }) => Name),
    Subnets: networks.flatMap(({ IPAM }) => IPAM?.Config ?? []).flatMap(({ Subnet }) =>
      Subnet ?? []
    ),
    Addresses: Object.fromEntries(
      networks.flatMap(({ Name, IPAM }) =>
        (IPAM?.Config ?? []).flatMap(({ Subnet = "", Gateway }) => {
          const range = parseCidr(Subnet);
          // Older engines show no gateway for a subnet from the file.
          return range ? [[Name, { Subnet, Gateway: Gateway || intToIPv4(range.first + 1) }]] : [];
        })
      ),
    ),
    Volumes: volumes,
  };
}

/** The container's volumes and writable folders, with what its service mounts at the same path. */
function dataOf(container: OldContainer, { containers, volumes }: Takeover, plan: ShownPlan) {
  const { service, mounts } = container;
  const number = replicaNumber(container, containers);
  return mounts.filter(({ RW }) => RW).map(({ Name, Source, Destination }) => {
    const name = Name || cleanPath(Source);
    const path = cleanPath(Destination);
    // The plan names what the first replica gets.
    const first = plan.Mounts[service]?.[path]?.replace(/(?<=.)\/+$/, "") || undefined;
    const keepsOwn = number > 1 && first !== undefined &&
      [volumes[service]?.[volumeKey(number, path)], replicaVolume(first, number)].includes(name);
    return { name, path: Destination, next: keepsOwn ? name : first };
  }).filter(({ name }) => isDataName(name));
}

/** @throws FleetError conflict if a service would lose its data, or a container its network */
export function checkTakeover(
  takeover: Takeover,
  plan: ShownPlan,
  prune: boolean,
): void {
  const { containers, networks } = takeover;
  const refuse = (sentence: string): never => {
    throw new FleetError(
      "conflict",
      `the project is not taken over from Docker Compose, because ${sentence}`,
    );
  };
  for (const container of containers) {
    const { name, service, runs, isOneOff, folder } = container;
    if (isOneOff) {
      if (runs) refuse(`${name} of "docker compose run" still runs: wait for it, or stop it`);
      continue;
    }
    if (runs && !prune && !Object.hasOwn(plan.Mounts, service)) {
      refuse(
        `${name} runs and is not among the services to start: add its --profile or file, or stop it`,
      );
    }
    const changed = dataOf(container, takeover, plan).find(({ name, next }) =>
      next && next !== name
    );
    if (changed) {
      refuse(
        `${name} has ${
          dataTitle(changed.name)
        } at ${changed.path}, and would get ${changed.next}: deploy the files in ${folder} as the user who ran Compose, or apply the change with Compose first`,
      );
    }
  }
  for (const { Name, Containers } of networks) {
    const other = Object.entries(Containers ?? {}).find(([id]) =>
      !containers.some((own) => own.id === id)
    )?.[1].Name;
    if (other !== undefined) {
      refuse(
        `container ${other} also uses its network ${Name}: first run "fleet network share ${Name}", or declare the network as external`,
      );
    }
  }
}

/** False under Swarm's rules, and for the names of Compose 1. */
function keepsName(
  { name, service }: OldContainer,
  { Labels = {}, TaskTemplate = {} }: ServiceSpec,
): boolean {
  const Slot = Number(name.split("-").at(-1));
  return name ===
    composeName({ Spec: TaskTemplate, Slot, ServiceAnnotations: { Name: service, Labels } });
}

export function takeoverLines(
  { name: stack, services }: DesiredStack,
  takeover: Takeover,
  plan: ShownPlan,
): string[] {
  const { containers, networks, volumes } = takeover;
  const lost = containers.filter((old) =>
    !old.isOneOff && services.some((spec) => spec.Name === old.service && !keepsName(old, spec))
  ).map(({ name }) => name);
  return [
    `Docker Compose has the project ${stack} on this node. fleet takes it over:`,
    ...containers.flatMap((container) => [
      `container ${container.name}: is ${
        container.runs ? "stopped, and " : ""
      }removed once the stack runs`,
      ...dataOf(container, takeover, plan).map(({ name, path, next }) =>
        `    ${dataTitle(name)}: ${next === name ? `stays at ${path}` : "stays on this node"}`
      ),
    ]),
    ...networks.map(({ Name }) => `network ${Name}: is replaced by a network of the cluster`),
    ...Object.keys(volumes).length > 0
      ? ["A service with anonymous volumes may restart once more, so that no prune removes them."]
      : [],
    "Files that a container has outside its volumes and folders are removed with it.",
    ...lost.length > 0
      ? [
        `No new container is named ${
          lost.join(" or ")
        }: in scripts, such as backups, use "fleet compose exec SERVICE".`,
      ]
      : [],
  ];
}

/** What a person must do differently after a takeover. */
export const habitLines = (stack: string): string[] => [
  `fleet runs ${stack} now, and "docker compose" no longer sees it: its "stop" and "down" do nothing.`,
  'From now on, type "fleet compose" in its place, also in scripts and cron jobs: "fleet compose up -d", "fleet compose ps".',
  '"fleet eject" hands the project back to Docker Compose.',
];
