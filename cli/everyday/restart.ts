import { FleetError, kindOf } from "../../src/base/errors.ts";
import type { ServiceSpec } from "../../src/model/service_spec.ts";
import { getNode } from "../../src/client/nodes.ts";
import { dependencyGroups } from "../service/dependency_groups.ts";
import { getService, putService } from "../service/shared.ts";
import { waitForService } from "../service/wait.ts";
import { filtersText } from "../../src/client/query.ts";
import { stackFilter } from "../../src/features/stacks/client/stack_filter.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { chosenServices } from "./services.ts";
import { isStopped, resumedSpec } from "../../src/model/stopped.ts";
import { warningOnce } from "../warning_once.ts";
import { listedVolumes } from "../node/left_data.ts";
import { checkDataIsOn } from "./data_elsewhere.ts";
import { startFirstWarnings } from "../../src/model/data_warnings.ts";
import { writtenSources } from "../../src/model/task_data.ts";
import { hasFixedAddress } from "../../src/model/endpoint_options.ts";
import type { ApiService } from "../../src/client/api_types.ts";
import type { ProjectFlags } from "../project/project_flags.ts";
import type { ServiceFiles } from "../../src/features/stacks/model/request.ts";
import { restartsWith } from "../../src/model/dependencies.ts";
import { isJobMode, modeOf } from "../../src/model/service.ts";
import { workingSchedule } from "../../src/model/schedule.ts";
import { isSameStack } from "../../src/model/sharing_group.ts";
import { STACK_LABEL } from "../../src/core/stack/naming.ts";
import { withFiles } from "../../src/features/stacks/model/request.ts";
import { keepsContainers } from "../../src/model/kept_containers.ts";
import { isPlain } from "../../src/model/plain.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<service...>", "Names, ids, or patterns with * and ?")
      .value("--node <node>", "Move the service to this node")
      .flag("-a, --all", "Restart all services that a pattern matches")
      .flag("--no-deps", "Leave out the services that depend on them with restart: true")
      .flag("-q, --quiet", "Wait, but show no progress")
      .addHelpText(
        "after",
        "\nEach new task runs before the old one stops, whatever the service's update order. With ports in\n" +
          "host mode the old task stops first, because only one task on a node can have the port. With a writable\n" +
          "volume or bind mount it stops first too, unless the service's update order is start-first.\n" +
          "In a Compose project, a single container without update_config stops first, and a service that stops\n" +
          "first keeps its containers.\n" +
          "In a project's folder, its services get their edited files.\n" +
          "--node moves no data: fleet volume move does, and the service follows.",
      )
      .examples("fleet restart web", "fleet restart --node h2 web"),
  async run(given, patterns, { node, all = false, quiet = false, noDeps = false }) {
    const context = warningOnce(given);
    const services = await chosenServices(context, patterns, all);
    const nodeId = node === undefined ? undefined : (await getNode(context.client, node)).ID;
    // Validate all services before restarting any of them.
    for (const { Spec } of services) restartedSpec(Spec, nodeId);
    const mounting = services.filter(({ Spec }) =>
      Spec.TaskTemplate?.ContainerSpec?.Mounts?.length
    );
    if (nodeId !== undefined && mounting.length > 0) {
      const rows = await listedVolumes(context.client).catch((error) => {
        // An older manager has no list, and refuses an unknown route to people with limited rights.
        if (["not-found", "forbidden"].includes(kindOf(error))) return [];
        throw error;
      });
      for (const { Spec } of mounting) checkDataIsOn({ id: nodeId, name: node! }, Spec, rows);
    }
    await restartServices(context, services, { quiet, noDeps, nodeId });
  },
});

interface Options {
  readonly quiet: boolean;
  readonly noDeps: boolean;
  /** The node to which the given services move. */
  readonly nodeId?: string | undefined;
  /** How to find the project whose edited files the services get. */
  readonly project?: ProjectFlags;
  /** Whether an old task ends before its successor starts, unless Swarm's rules have another order. */
  readonly stopsFirst?: boolean;
  /**
   * Replaces the wait until a service is stable, and says when it is. Gets the services that restart
   * later.
   */
  readonly wait?: (id: string, later: readonly ApiService[]) => Promise<void>;
}

/** Restarts the services one by one, and then those that restart with them. Leaves out jobs. */
export async function restartServices(
  context: VerbContext,
  given: readonly ApiService[],
  options: Options,
): Promise<void> {
  const { noDeps, nodeId, quiet, wait, project = {} } = options;
  const named = given.filter(({ Spec }) => !isJobMode(modeOf(Spec)));
  const all = noDeps ? named : await withDependents(context, named);
  const services = dependencyGroups(all.map((service) => ({ service }))).flat()
    .map(({ service }) => service);
  const { sendEditedFiles } = await import("./edited_files.ts");
  const edited = await sendEditedFiles(context, services, project);
  for (const [i, service] of services.entries()) {
    const { ID, Spec: { Name } } = service;
    const files = edited.find((one) => one.Name === Name && one.Edited.length > 0);
    if (files) context.print(`${Name} gets the edited ${files.Edited.join(", ")}`);
    await restart(context, ID, named.includes(service) ? nodeId : undefined, options, files);
    if (wait) {
      await wait(ID, services.slice(i + 1));
      continue;
    }
    if (await waitForService(context, ID, { quiet })) {
      context.print(`${Name} restarted`);
      continue;
    }
    const rest = services.slice(i + 1).map(({ Spec }) => Spec.Name);
    if (rest.length > 0) context.print(`Not restarted: ${rest.join(", ")}`);
    return;
  }
  const { untilMembersFollow } = await import("../compose/members.ts");
  await untilMembersFollow(context, services.map(({ Spec }) => Spec));
}

/** Adds the services that depend on these with `restart: true`, unless they are stopped. */
async function withDependents(
  { client }: VerbContext,
  named: readonly ApiService[],
): Promise<readonly ApiService[]> {
  const [stack, ...more] = new Set(named.flatMap(({ Spec }) => Spec.Labels?.[STACK_LABEL] || []));
  if (stack === undefined) return named;
  const query = more.length > 0 ? {} : { filters: filtersText([], stackFilter(stack)) };
  const others = (await client.get<ApiService[]>("/services", { query })).filter(({ ID, Spec }) =>
    !named.some((one) => one.ID === ID) && !isStopped(Spec) && !isJobMode(modeOf(Spec)) &&
    !workingSchedule(Spec)
  );
  const all = new Set(named);
  for (const { Spec } of all) {
    for (const other of others) {
      if (isSameStack(Spec, other.Spec) && restartsWith(other.Spec).includes(Spec.Name ?? "")) {
        all.add(other);
      }
    }
  }
  return [...all];
}

/** Begins the restart of a service's tasks, which the managers continue. */
async function restart(
  context: VerbContext,
  id: string,
  nodeId: string | undefined,
  { stopsFirst }: Options,
  files: ServiceFiles | undefined,
): Promise<void> {
  const service = await getService(context, id);
  const order = stopsFirst && (keepsContainers(service.Spec) || !service.Spec.UpdateConfig?.Order)
    ? "stop-first"
    : restartOrder(service.Spec);
  // An older leader does not warn.
  if (!resumedSpec(service.Spec)) {
    for (const warning of startFirstWarnings(service.Spec, ["update", "rollback"])) {
      context.warn(warning);
    }
  }
  const spec = restartedSpec(service.Spec, nodeId);
  await putService(context, service, files ? withFiles(spec, files) : spec, { query: { order } });
}

/**
 * Uses stop-first if the service has host ports: only one task per node can bind such a port. With
 * writable data, only the service's own settings choose start-first. An older leader obeys this
 * order without looking at the data.
 */
export function restartOrder(spec: ServiceSpec): "start-first" | "stop-first" {
  if (isPlain(spec)) return "stop-first";
  const { EndpointSpec, TaskTemplate, UpdateConfig } = spec;
  const hostPorts = EndpointSpec?.Ports?.some(({ PublishMode }) => PublishMode === "host");
  const isUnsafe = writtenSources(TaskTemplate).length > 0 && UpdateConfig?.Order !== "start-first";
  return hostPorts || isUnsafe || hasFixedAddress(TaskTemplate) ? "stop-first" : "start-first";
}

/** @throws FleetError invalid for jobs, which run once */
export function restartedSpec(spec: ServiceSpec, nodeId: string | undefined): ServiceSpec {
  if (spec.Mode?.ReplicatedJob || spec.Mode?.GlobalJob) {
    throw new FleetError(
      "invalid",
      `${spec.Name} is a job: "fleet service update --force ${spec.Name}" runs it again`,
    );
  }
  const resumed = resumedSpec(spec);
  if (resumed && nodeId === undefined) return resumed;
  const base = resumed ?? spec;
  const template = base.TaskTemplate ?? {};
  return {
    ...base,
    TaskTemplate: {
      ...template,
      ForceUpdate: (template.ForceUpdate ?? 0) + 1,
      ...(nodeId === undefined ? {} : {
        Placement: {
          ...template.Placement,
          Constraints: [
            ...(template.Placement?.Constraints ?? []).filter((text) => !/^node\.id\b/.test(text)),
            `node.id==${nodeId}`,
          ],
        },
      }),
    },
  };
}
