/**
 * Turns the plan for a service into the plan for a one-off container. It is a job that runs once
 * with the service's settings, but without those that would make it act as one of the service's
 * servers.
 */
import { filterValues } from "@/src/base/records.ts";
import type { ServicePlan } from "@/src/core/stack/plan/plan.ts";
import type { StackFile } from "@/src/core/stack/stack_file.ts";
import { mountsOf, pathOf, unnamedVolumes } from "@/src/core/stack/convert/unnamed_volumes.ts";
import {
  CONTAINER_NAME_LABEL,
  STACK_SIZE_LABEL,
  stackService,
} from "@/src/model/stacks/compose_labels.ts";
import { SETTING_PREFIX } from "@/src/model/containers/container_settings.ts";
import type { Mount } from "@/src/model/containers/container_spec.ts";
import { DEPENDS_LABEL, RESTARTS_WITH_LABEL } from "@/src/model/services/dependencies.ts";
import { FIXED_OPTIONS } from "@/src/model/networks/endpoint_options.ts";
import { ATTACHED_LABEL, ONE_OFF_LABEL } from "@/src/model/services/one_off.ts";
import { ownLabel } from "@/src/model/labels/own_labels.ts";
import { PORTS_LABEL } from "@/src/model/ports/port_addresses.ts";
import type { ServiceSpec, TaskSpec } from "@/src/model/services/service_spec.ts";
import { JOINED_BY_LABEL } from "@/src/model/services/sharing.ts";
import { cleanPath } from "@/src/model/data/task_data.ts";
import { VOLUMES_LABEL } from "@/src/model/data/volume.ts";
import type { RunRequest } from "../request/run_request.model.ts";

/** Labels that bring requests to a service, or that start, stop, count or back up its tasks. */
const SERVER_LABELS =
  /^((io\.)?fleet\.(backup|domain|schedule|replicas|target|stopped|resume|source)\b|traefik\.|caddy|swarm\.cronjob\.)/i;

export function oneOffPlan(
  stack: string,
  { spec }: ServicePlan,
  run: RunRequest,
  file: StackFile,
): ServicePlan {
  const name = stackService(stack, run.Name);
  const oneOff: ServiceSpec = {
    Name: name,
    Labels: serviceLabels(spec, run),
    TaskTemplate: taskTemplate(spec, run, file),
    Mode: { ReplicatedJob: {} },
    EndpointSpec: run.Ports ? spec.EndpointSpec ?? {} : { Mode: "dnsrr" },
  };
  return { name, step: "create", spec: oneOff, changes: [], replaces: 0, resolveImage: false };
}

type Labels = Record<string, string>;

function serviceLabels(spec: ServiceSpec, run: RunRequest): Labels {
  // These describe the service's role in its stack: the stack's size, the services that may join
  // its namespaces, and the dependencies with which it restarts.
  const dropped: string[] = [STACK_SIZE_LABEL, JOINED_BY_LABEL, RESTARTS_WITH_LABEL];
  if (run.NoDeps) dropped.push(DEPENDS_LABEL);
  // `stay` makes the container wait for the node with its data, whatever the cluster's policy is.
  // Elsewhere, a database migration would run on empty data, and only seem to succeed.
  const staysWithData = ownLabel(spec.Labels, VOLUMES_LABEL) ? {} : { [VOLUMES_LABEL]: "stay" };
  // The container uses the data of the service's first replica, which a label names. Replicas are
  // numbered from 1, but those of a job from 0.
  const firstSlot = `${spec.Name}.${spec.Mode?.ReplicatedJob ? 0 : 1}`;
  return { ...inheritedLabels(spec.Labels, dropped), ...staysWithData, [ONE_OFF_LABEL]: firstSlot };
}

function containerLabels(spec: ServiceSpec, run: RunRequest): Labels {
  const dropped: string[] = [CONTAINER_NAME_LABEL, `${SETTING_PREFIX}pre_start`];
  if (!run.Ports) dropped.push(PORTS_LABEL);
  const labels = inheritedLabels(spec.TaskTemplate?.ContainerSpec?.Labels, dropped);
  // The label marks a container with a client. Its value is the terminal's size, or empty.
  if (!run.Detach) labels[ATTACHED_LABEL] = run.Size ? `${run.Size.Rows}x${run.Size.Columns}` : "";
  return labels;
}

function inheritedLabels(labels: ServiceSpec["Labels"], dropped: readonly string[]): Labels {
  const isInherited = (name: string) => !SERVER_LABELS.test(name) && !dropped.includes(name);
  // Without this label, Traefik would serve the container by its default rule.
  const isOptOut = (name: string, value: string) => name === "traefik.enable" && value === "false";
  return filterValues(labels ?? {}, (value, name) => isInherited(name) || isOptOut(name, value));
}

function taskTemplate(spec: ServiceSpec, run: RunRequest, file: StackFile): TaskSpec {
  const task = spec.TaskTemplate ?? {};
  const ContainerSpec = {
    ...task.ContainerSpec,
    Labels: containerLabels(spec, run),
    Mounts: withOwnAnonymousVolumes(spec, file.services[run.Service]?.volumes ?? []),
    // The health check tests the service's usual program, and its failure would stop the command.
    Healthcheck: { Test: ["NONE"] },
  };
  // A fixed IP or MAC address belongs to the service's own container, so it is left out.
  const Networks = task.Networks?.map(({ Aliases, DriverOpts = {}, ...network }) => ({
    ...network,
    ...(run.Aliases && Aliases && { Aliases }),
    DriverOpts: filterValues(DriverOpts, (_, key) => !FIXED_OPTIONS.some((fixed) => fixed === key)),
  }));
  // The node with the data may have no room for the service's CPU and memory a second time.
  const GenericResources = task.Resources?.Reservations?.GenericResources;
  const Reservations = GenericResources ? { GenericResources } : {};
  return {
    ...task,
    ContainerSpec,
    ...(Networks && { Networks }),
    Resources: { ...task.Resources, Reservations },
    RestartPolicy: { Condition: "none" },
  };
}

/** As with Compose, a one-off container has anonymous volumes of its own. */
function withOwnAnonymousVolumes(
  spec: ServiceSpec,
  inFile: readonly { target?: string }[],
): Mount[] {
  const unnamed = unnamedVolumes(spec);
  return mountsOf(spec).flatMap((mount): Mount | [] => {
    if (!Object.hasOwn(unnamed, pathOf(mount))) return mount;
    // A volume that the compose file does not list comes from the image or from `volumes_from`.
    if (!inFile.some(({ target = "" }) => cleanPath(target) === pathOf(mount))) return [];
    // Without the name and the labels that fleet has given it, the engine makes a new volume.
    const { Source: _, VolumeOptions: { Labels: __, ...VolumeOptions } = {}, ...rest } = mount;
    return { ...rest, VolumeOptions };
  });
}
