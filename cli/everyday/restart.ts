import { FleetError, kindOf } from "../../src/base/errors.ts";
import type { ServiceSpec } from "../../src/model/service_spec.ts";
import { getNode } from "../../src/client/nodes.ts";
import { getService, putService } from "../service/shared.ts";
import { waitForService } from "../service/wait.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { chosenServices } from "./services.ts";
import { resumedSpec } from "../../src/model/stopped.ts";
import { warningOnce } from "../warning_once.ts";
import { listedVolumes } from "../node/left_data.ts";
import { checkDataIsOn } from "./data_elsewhere.ts";
import { startFirstWarnings } from "../../src/model/data_warnings.ts";
import { writtenSources } from "../../src/model/task_data.ts";
import { hasFixedAddress } from "../../src/model/endpoint_options.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<service...>", "Names, ids, or patterns with * and ?")
      .value("--node <node>", "Move the service to this node")
      .flag("-a, --all", "Restart all services that a pattern matches")
      .flag("-q, --quiet", "Wait, but show no progress")
      .addHelpText(
        "after",
        "\nEach new task runs before the old one stops, whatever the service's update order. With ports in\n" +
          "host mode the old task stops first, because only one task on a node can have the port. With a writable\n" +
          "volume or bind mount it stops first too, unless the service's update order is start-first.\n" +
          "--node moves no data: fleet volume move does, and the service follows.",
      )
      .examples("fleet restart web", "fleet restart --node h2 web"),
  async run(given, patterns, { node, all = false, quiet = false }) {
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
    for (const [i, { ID, Spec }] of services.entries()) {
      if (await restart(context, ID, nodeId, quiet)) {
        context.print(`${Spec.Name} restarted`);
        continue;
      }
      const rest = services.slice(i + 1).map((service) => service.Spec.Name);
      if (rest.length > 0) context.print(`Not restarted: ${rest.join(", ")}`);
      return;
    }
  },
});

/**
 * Restarts a service's tasks and waits for the result. Returns false if the user interrupts the
 * wait; the managers continue the restart.
 */
async function restart(
  context: VerbContext,
  id: string,
  nodeId: string | undefined,
  quiet: boolean,
): Promise<boolean> {
  const service = await getService(context, id);
  const order = restartOrder(service.Spec);
  // An older leader does not warn.
  if (!resumedSpec(service.Spec)) {
    for (const warning of startFirstWarnings(service.Spec, ["update", "rollback"])) {
      context.warn(warning);
    }
  }
  await putService(context, service, restartedSpec(service.Spec, nodeId), { query: { order } });
  return await waitForService(context, id, { quiet });
}

/**
 * Uses stop-first if the service has host ports: only one task per node can bind such a port. With
 * writable data, only the service's own settings choose start-first. An older leader obeys this
 * order without looking at the data.
 */
export function restartOrder(
  { EndpointSpec, TaskTemplate, UpdateConfig }: ServiceSpec,
): "start-first" | "stop-first" {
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
