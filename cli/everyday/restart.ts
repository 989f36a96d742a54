import { getNode } from "@/src/client/nodes.ts";
import { filtersText } from "@/src/client/query.ts";
import { stackFilter } from "@/src/features/stacks/records/stack_filter.client.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { withDependents } from "./dependents.ts";
import { chosenServices } from "./services.ts";
import { warningOnce } from "../warning_once.ts";
import { listedVolumes } from "../node/left_data.ts";
import type { ApiService } from "@/src/client/api_types.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { editedFiles, operate } from "../jobs/operate.ts";
import { restartedSpec } from "@/src/model/services/restart.ts";
import { FleetError } from "@/src/base/errors.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { slotsOf } from "@/src/features/volumes/listing/left_behind.model.ts";
import { ownLabel } from "@/src/model/labels/own_labels.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import { VOLUMES_LABEL } from "@/src/model/data/volume.ts";
import type { ListedVolume } from "@/src/features/volumes/inventory/volume_list.model.ts";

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
      const rows = await listedVolumes(context.client);
      for (const { Spec } of mounting) checkDataIsOn({ id: nodeId, name: node! }, Spec, rows);
    }
    const chosen = withDependents(services, noDeps ? [] : await neighboursOf(context, services));
    const filesOf = await editedFiles(context, chosen, {});
    const Services = chosen.map((one) => ({
      ...{ ID: one.ID, Goal: "stable" as const, ...filesOf(one) },
      ...(nodeId !== undefined && services.includes(one) && { NodeID: nodeId }),
    }));
    await operate(context, { Kind: "restart", Services, StartsFirst: true }, {
      begun: ({ Name }) => quiet || context.print(`Restarting ${Name}`),
      waits: quiet ? undefined : context.print,
      done: ({ Name }) => context.print(`${Name} restarted`),
    });
  },
});

/** The services among which `named` can have dependents. */
async function neighboursOf(
  { client }: VerbContext,
  named: readonly ApiService[],
): Promise<ApiService[]> {
  const [stack, ...more] = new Set(named.flatMap(({ Spec }) => Spec.Labels?.[STACK_LABEL] || []));
  if (stack === undefined) return [];
  const query = more.length > 0 ? {} : { filters: filtersText([], stackFilter(stack)) };
  return await client.get("/services", { query });
}

/**
 * Refuses to tie a service to a node while its data is on another one, unless its label lets it
 * start without the data.
 * @throws FleetError conflict
 */
function checkDataIsOn(
  node: { readonly id: string; readonly name: string },
  { Name = "", Labels, TaskTemplate }: ServiceSpec,
  rows: readonly ListedVolume[],
): void {
  if (ownLabel(Labels, VOLUMES_LABEL) === "anywhere") return;
  const isOwn = (slot: string) => slot.slice(0, slot.lastIndexOf(".")) === Name;
  const row = rows.find((row) =>
    row.NodeID !== node.id && slotsOf(row).some((slot) => isOwn(slot) && !row.Spare?.includes(slot))
  );
  if (!row) return;
  const where = `${Name} needs ${dataTitle(row.Name)} on ${row.Node}`;
  if (!row.Available) {
    throw new FleetError("conflict", `${where}, which is not available: see fleet doctor`);
  }
  const from = rows.some((other) => other !== row && other.Name === row.Name)
    ? `--from ${shellWord(row.Node)} `
    : "";
  // An earlier `restart --node` has left a constraint, which would forbid the move.
  const unpin = (TaskTemplate?.Placement?.Constraints ?? [])
    .filter((text) => /^node\.id\b/.test(text))
    .map((text) =>
      `fleet service update --constraint-rm ${shellWord(text)} ${shellWord(Name)} && `
    );
  throw new FleetError(
    "conflict",
    `${where}; move the data, and the service follows: ${unpin.join("")}fleet volume move ${from}${
      shellWord(row.Name)
    } ${shellWord(node.name)}`,
  );
}
