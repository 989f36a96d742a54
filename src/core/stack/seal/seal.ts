/**
 * The seal of a clone: one rule that turns an app's specs into those of its clone. It applies to
 * the first start and to every later deployment. Sealing sealed specs changes nothing.
 */
import { filterValues } from "../../../base/records.ts";
import {
  FOLDERS_LABEL,
  labelEntries,
  RELABEL_LABEL,
} from "../../../model/containers/bind_settings.ts";
import type { ContainerSpec, Mount } from "../../../model/containers/container_spec.ts";
import { cleanPath, isFolder } from "../../../model/data/data_names.ts";
import { plainVolumes, withPlainVolumes } from "../../../model/data/plain_volumes.ts";
import type { ProtectedName } from "../../../model/domains/protection.ts";
import type { NetworkSpec } from "../../../model/networks/network.ts";
import {
  DEPENDS_LABEL,
  OPTIONAL_LABEL,
  RESTARTS_WITH_LABEL,
} from "../../../model/services/dependencies.ts";
import { hasSchedule, isCronjob } from "../../../model/services/schedule_labels.ts";
import { isJobMode, modeOf } from "../../../model/services/service.ts";
import type { ServiceSpec, TaskSpec } from "../../../model/services/service_spec.ts";
import { JOINED_BY_LABEL } from "../../../model/services/sharing.ts";
import { STOPPED } from "../../../model/services/stopped.ts";
import { type Clone, CLONE_LABEL, ownDataName } from "../../../model/stacks/clone.ts";
import { stackService } from "../../../model/stacks/compose_labels.ts";
import type { View } from "../../../model/view.ts";
import { type Entrance, entrancesOf, NO_ENTRANCE } from "./own_address.ts";
import { isOwnData, ownMount, writtenMounts } from "./own_mounts.ts";
import { ownAttachments, ownNetworks } from "./own_networks.ts";
import { isOwnLabel } from "../../../model/labels/own_labels.ts";

/** fleet's labels that bring visitors, start runs, name the container, or follow a repository. */
const ATTRACTING =
  /^(io\.)?fleet\.(domain|schedule|source|open|ports|container-name|repo|avoid|volumes\.shared)(\.|$)/;

/** These programs act on every container that does not say no. */
export const OPT_OUTS: Labels = {
  "traefik.enable": "false",
  "com.centurylinklabs.watchtower.enable": "false",
};

/** nginx-proxy and its companion for certificates read these variables in place of labels. */
const PROXY_VARIABLES = /^(VIRTUAL_HOST(_MULTIPORTS)?|LETSENCRYPT_HOST)(=|$)/;

type Labels = Readonly<Record<string, string>>;

/** A stack's objects. The services have the clone's names, and their networks by name. */
interface StackObjects {
  readonly services: readonly ServiceSpec[];
  readonly networks: readonly NetworkSpec[];
  /** The logins and allowed addresses of the original's domains, as a backup has them. */
  readonly protections?: readonly ProtectedName[] | undefined;
}

export interface SealedStack {
  readonly services: ServiceSpec[];
  /** All networks that the services use. */
  readonly networks: NetworkSpec[];
  /** Sentences about what the clone does not run. */
  readonly notes: string[];
}

/** Log drivers that send nothing away. The engine sends logs from the host, past any seal. */
const LOCAL_LOG_DRIVERS: readonly string[] = ["", "json-file", "local", "journald", "none"];

export const sendsLogs = ({ LogDriver }: TaskSpec = {}): boolean =>
  !LOCAL_LOG_DRIVERS.includes(LogDriver?.Name ?? "");

/** Refuses nothing: `whyNotSealable` finds the services that a clone must leave out. */
export function sealStack(view: View, clone: Clone, objects: StackObjects): SealedStack {
  const leftOut = (clone.Without ?? []).map((key) => stackService(clone.Name, key));
  const given = objects.services.filter(({ Name = "" }) => !leftOut.includes(Name));
  const entrances = entrancesOf(view, clone, given, objects.protections ?? []);
  const written = given.flatMap(({ TaskTemplate }) => writtenMounts(TaskTemplate?.ContainerSpec))
    .map(({ Source = "" }) => isFolder(Source) ? cleanPath(Source) : Source);
  const services = given.map((spec) => {
    const entrance = entrances.get(spec.Name ?? "") ?? NO_ENTRANCE;
    return sealService(spec, { clone, networks: objects.networks, written, leftOut, entrance });
  });
  const notes = given.filter(runsOnlyBySchedule).map(({ Name = "" }) => {
    const key = Name.slice(clone.Name.length + 1);
    return `a clone runs no schedule: to try ${key}, use "fleet compose run ${key}" in its folder`;
  });
  return { services, networks: ownNetworks(clone, services, objects.networks), notes };
}

interface Sealing {
  readonly clone: Clone;
  readonly networks: readonly NetworkSpec[];
  /** The sources of the mounts to which any service writes. */
  readonly written: readonly string[];
  /** The names of the services that the clone lacks. */
  readonly leftOut: readonly string[];
  readonly entrance: Entrance;
}

function sealService(spec: ServiceSpec, sealing: Sealing): ServiceSpec {
  const { clone, networks, entrance } = sealing;
  const { LogDriver, ...task } = spec.TaskTemplate ?? {};
  const keepsLogDriver = LogDriver && !sendsLogs(spec.TaskTemplate);
  const { Ports: _, ...endpoint } = spec.EndpointSpec ?? {};
  // The mesh serves no port of a service with `dnsrr`.
  const EndpointSpec = entrance.ports.length === 0
    ? endpoint
    : { ...filterValues(endpoint, (mode) => mode !== "dnsrr"), Ports: entrance.ports };
  const sealed: ServiceSpec = {
    ...spec,
    Labels: serviceLabels(spec, sealing),
    TaskTemplate: {
      ...task,
      ContainerSpec: sealContainer(task.ContainerSpec ?? {}, sealing),
      Networks: ownAttachments(clone, spec, networks),
      ...(keepsLogDriver && { LogDriver }),
    },
    EndpointSpec,
  };
  const plain = plainVolumes(spec.Labels).flatMap((name) => [name, ownDataName(clone, name)]);
  return withPlainVolumes(runsOnlyBySchedule(spec) ? withoutTasks(sealed) : sealed, plain);
}

const runsOnlyBySchedule = (spec: ServiceSpec): boolean =>
  isCronjob(spec) || (hasSchedule(spec) && isJobMode(modeOf(spec)));

/** Without its schedule, a job would run at once. */
function withoutTasks(spec: ServiceSpec): ServiceSpec {
  const Labels = filterValues(spec.Labels ?? {}, (_, name) => name !== STOPPED);
  return { ...spec, Labels, Mode: { Replicated: { Replicas: 0 } } };
}

function serviceLabels(spec: ServiceSpec, { clone, leftOut, entrance }: Sealing): Labels {
  const labels = keptLabels(spec.Labels);
  // Each entry of these lists begins with the name of a service.
  for (const name of [DEPENDS_LABEL, OPTIONAL_LABEL, RESTARTS_WITH_LABEL, JOINED_BY_LABEL]) {
    const entries = labels[name]?.split(",") ?? [];
    labels[name] = entries.filter((entry) => !leftOut.includes(entry.split("=")[0]!)).join(",");
    if (labels[name] === "") delete labels[name];
  }
  // The clone's copy of a folder need not be on the node on which the original's began.
  const mounted = spec.TaskTemplate?.ContainerSpec?.Mounts ?? [];
  const staying = mounted.filter(({ Source = "", ReadOnly }) =>
    ReadOnly || isOwnData(clone, Source)
  );
  const isStaying = (path: string): boolean => staying.some(({ Source }) => Source === path);
  return { ...withEntries(labels, FOLDERS_LABEL, isStaying), ...entrance.labels };
}

function sealContainer(container: ContainerSpec, sealing: Sealing): ContainerSpec {
  const { clone, written, entrance } = sealing;
  const Mounts = container.Mounts?.map((mount) => ownMount(clone, mount, written));
  const Env = container.Env?.filter((variable) => !attractsVisitors(variable));
  // An SELinux label on the original's files would lock the original out.
  const isOwn = ({ Source = "" }: Mount): boolean => isOwnData(clone, Source);
  const ownTargets = (Mounts ?? []).filter(isOwn).map(({ Target }) => Target);
  const kept = keptLabels(container.Labels);
  const Labels = {
    ...withEntries(kept, RELABEL_LABEL, (target) => ownTargets.includes(target)),
    ...OPT_OUTS,
    ...entrance.containerLabels,
    [CLONE_LABEL]: clone.IsOpen ? "open" : "sealed",
  };
  return { ...container, Labels, ...(Mounts && { Mounts }), ...(Env && { Env }) };
}

/** Keeps some entries of a label whose value is a JSON object. */
function withEntries(labels: Labels, name: string, keeps: (key: string) => boolean): Labels {
  const entries = [...labelEntries(labels, name) ?? []].filter(([key]) => keeps(key));
  const others = filterValues(labels, (_, key) => key !== name);
  if (entries.length === 0) return others;
  return { ...others, [name]: JSON.stringify(Object.fromEntries(entries)) };
}

export const attractsVisitors = (variable: string): boolean => PROXY_VARIABLES.test(variable);

/**
 * The labels of a clone's services. Only programs outside a container read its labels: proxies,
 * Watchtower, schedulers, backup tools. So a clone keeps only those that make fleet run it.
 */
function keptLabels(labels: Labels = {}): Record<string, string> {
  return filterValues(
    labels,
    (_, name) =>
      name.startsWith("com.docker.stack.") || (isOwnLabel(name) && !ATTRACTING.test(name)),
  );
}
