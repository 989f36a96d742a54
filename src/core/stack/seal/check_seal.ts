/**
 * The last check of the seal. Every spec of a clone's service passes it before it is stored,
 * whichever client or job has made the spec.
 */
import { FleetError } from "../../../base/errors.ts";
import { labelEntries, RELABEL_LABEL } from "../../../model/containers/bind_settings.ts";
import type { Mount } from "../../../model/containers/container_spec.ts";
import { keptByReplicas } from "../../../model/data/replica_volumes.ts";
import { isAnonymous } from "../../../model/data/volume.ts";
import { domainsIfValid, domainsIn } from "../../../model/domains/service_domains.ts";
import { isOverlay, type Network } from "../../../model/networks/network.ts";
import { entriesOf, isLoopback } from "../../../model/ports/port_addresses.ts";
import { hasSchedule } from "../../../model/services/schedule_labels.ts";
import type { ServiceSpec } from "../../../model/services/service_spec.ts";
import { ownerNames } from "../../../model/services/sharing.ts";
import {
  type Clone,
  cloneOf,
  hostOfClone,
  isCopied,
  isOfClone,
  isSealedNetwork,
  isSealedTask,
} from "../../../model/stacks/clone.ts";
import { CONTAINER_NAME_LABEL } from "../../../model/stacks/compose_labels.ts";
import type { View } from "../../../model/view.ts";
import { mountsOf } from "../convert/unnamed_volumes.ts";
import { STACK_LABEL } from "../naming.ts";
import { whyNotSealable } from "./host_needs.ts";
import { isLocalEntry } from "./own_address.ts";
import { attractsVisitors, OPT_OUTS, sendsLogs } from "./seal.ts";
import {
  isMeetingPlace,
  isNetworkShare,
  isOwnData,
  NETWORK_SHARE_SUFFIX,
  writtenMounts,
} from "./own_mounts.ts";

/**
 * Checks the new spec of the service `id`, if that service is a clone's or becomes one.
 * @throws FleetError forbidden if the spec would let the clone reach or disturb anything else
 */
export function checkSeal(view: View, spec: ServiceSpec, id: string): void {
  const clone = cloneOf(view, view.get("service", id)?.Spec.Labels?.[STACK_LABEL]) ??
    cloneOf(view, spec.Labels?.[STACK_LABEL]);
  if (!clone) return;
  const breach = lostMark(clone, spec) ?? whyNotSealable(spec) ?? wayOut(view, clone, spec) ??
    foreignData(view, clone, spec) ?? collision(clone, spec);
  if (breach === undefined) return;
  throw new FleetError(
    "forbidden",
    `service ${spec.Name} ${breach}, but ${clone.Name} is a clone of ${clone.Of} and must stay apart from it: leave that out, or change the app with "fleet up" in its folder`,
  );
}

function lostMark(clone: Clone, { Labels, TaskTemplate }: ServiceSpec): string | undefined {
  if (Labels?.[STACK_LABEL] !== clone.Name) return "leaves its stack";
  const isMarked = clone.IsOpen ? isOfClone(TaskTemplate) : isSealedTask(TaskTemplate);
  return isMarked ? undefined : "runs without its seal";
}

function wayOut(view: View, clone: Clone, { TaskTemplate = {} }: ServiceSpec): string | undefined {
  const { Networks = [], LogDriver } = TaskTemplate;
  if (Networks.length === 0) return "joins the engine's bridge";
  for (const { Target = "" } of Networks) {
    const network = view.get("network", Target) ?? view.byName("network", Target);
    if (network && (network.Spec.Name === "none" || isOwnNetwork(clone, network))) continue;
    return `joins the network ${network?.Spec.Name ?? Target}`;
  }
  const owner = ownerNames(TaskTemplate)
    .find((name) => !isOwnService(view, clone, name));
  if (owner) return `joins the service ${owner}`;
  return sendsLogs(TaskTemplate) ? `sends its logs to ${LogDriver?.Name}` : undefined;
}

function isOwnService(view: View, { Name }: Clone, service: string): boolean {
  const spec = view.byName("service", service)?.Spec;
  return spec ? spec.Labels?.[STACK_LABEL] === Name : service.startsWith(`${Name}_`);
}

const isOwnNetwork = (clone: Clone, network: Network): boolean =>
  isOverlay(network) && network.Spec.Labels?.[STACK_LABEL] === clone.Name &&
  (clone.IsOpen === true || isSealedNetwork(network.Spec));

function foreignData(view: View, clone: Clone, spec: ServiceSpec): string | undefined {
  const container = spec.TaskTemplate?.ContainerSpec;
  const written = writtenMounts(container);
  const isForeign = (source: string): boolean => {
    if (isCopied(clone, source) || source.endsWith(NETWORK_SHARE_SUFFIX)) return true;
    // The engine gives the anonymous volumes of the clone's own containers such names.
    return isAnonymous(source)
      ? isMountedElsewhere(view, clone, source)
      : !isOwnData(clone, source);
  };
  const foreign = written.flatMap(namesOf).find(isForeign);
  if (foreign) return `writes to ${foreign}`;
  const relabelled = labelEntries(container?.Labels, RELABEL_LABEL);
  for (const mount of mountsOf(spec)) {
    const { Source = "", Target = "", ReadOnly, BindOptions = {} } = mount;
    if (isNetworkShare(mount) && !(ReadOnly && Source.endsWith(NETWORK_SHARE_SUFFIX))) {
      return `mounts storage outside the clone at ${Target}`;
    }
    if (!ReadOnly || isOwnData(clone, Source) || mount.Type === "image") continue;
    const canChange = BindOptions.ReadOnlyNonRecursive || BindOptions.Propagation ||
      relabelled?.has(Target);
    if (canChange) return `can change ${Source}`;
    if (isMeetingPlace(Source)) return `reaches the sockets in ${Source}`;
  }
  return undefined;
}

const namesOf = (mount: Mount): string[] => [
  mount.Source ?? "",
  ...Object.values(keptByReplicas(mount)),
];

function isMountedElsewhere(view: View, clone: Clone, volume: string): boolean {
  return [...view.all("service")].some(({ Spec }) =>
    Spec.Labels?.[STACK_LABEL] !== clone.Name && mountsOf(Spec).flatMap(namesOf).includes(volume)
  );
}

/** What could take the original's name, port or visitors, or open the clone to the internet. */
function collision(clone: Clone, spec: ServiceSpec): string | undefined {
  const { Labels = {}, Env = [] } = spec.TaskTemplate?.ContainerSpec ?? {};
  if (hasSchedule(spec)) return "has a schedule";
  const containerName = Labels[CONTAINER_NAME_LABEL];
  if (containerName) return `takes the container name ${containerName}`;
  const lifted = Object.keys(OPT_OUTS).find((name) => Labels[name] !== OPT_OUTS[name]);
  if (lifted) return `changes the label ${lifted}`;
  const label = Object.keys({ ...Labels, ...spec.Labels })
    .find((name) => /^(traefik\.|caddy)/i.test(name) && !(name in OPT_OUTS));
  if (label) return `has the label ${label}`;
  const variable = Env.find(attractsVisitors);
  if (variable) return `has the variable ${variable.split("=")[0]}`;
  return foreignDomain(clone, spec) ?? chosenPort(spec);
}

function foreignDomain(clone: Clone, spec: ServiceSpec): string | undefined {
  for (const { Host, Allow } of domainsIfValid(() => domainsIn(spec, { traefik: false }))) {
    if (Host !== hostOfClone(clone.Name)) return `takes the domain ${Host}`;
    if (Allow && !Allow.every(isLocalEntry)) return `opens ${Host} to the internet`;
  }
  return undefined;
}

function chosenPort({ EndpointSpec, TaskTemplate }: ServiceSpec): string | undefined {
  const port = EndpointSpec?.Ports?.find((one) => one.PublishedPort || one.PublishMode === "host");
  if (port) return `takes the port ${port.PublishedPort || port.TargetPort} of its hosts`;
  const bound = entriesOf(TaskTemplate).find(({ address }) => !isLoopback(address));
  return bound && `publishes a port at ${bound.address}`;
}
