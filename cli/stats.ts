import { FleetError } from "@/src/base/errors.ts";
import {
  type NodeStats,
  type ServiceStats,
  type Stats,
  usedBy,
} from "@/src/features/history/model/stats.ts";
import {
  dataOf,
  type ListedVolume,
  sizeOfData,
} from "@/src/features/volumes/inventory/volume_list.model.ts";
import { orDidYouMean } from "./nearest.ts";
import { renderList } from "./render/list.ts";
import { measureData, nodeCells, serviceCells, USAGE_HEADERS } from "./usage.ts";
import { defineVerb } from "./verb.ts";
import { show } from "./show.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("[app]", "Stack or service, to see each service on each node")
      .flag("--nodes", "Show only the nodes, also with --format")
      .value("--format <string>", "table, 'table TEMPLATE', json, yaml, or a Go template")
      .addHelpText(
        "after",
        "\nAs in docker stats, 100% is one CPU. An app's DISK is the size of its volumes and folders.",
      ).examples("fleet stats", "fleet stats shop", "fleet stats --nodes --format json"),
  async run({ client, env, warn }, [app], flags) {
    if (flags.nodes && app !== undefined) {
      throw new FleetError("invalid", "--nodes shows whole machines: leave out the app");
    }
    const [{ Nodes, Services }, data] = await Promise.all([
      client.get<Stats>("/fleet/stats"),
      flags.nodes ? [] : measureData(client),
    ]);
    const table = (headers: Record<string, string>, rows: Record<string, unknown>[]) =>
      renderList({ headers: { ...headers, ...USAGE_HEADERS } }, rows, flags);
    const nodes = () => table({ Node: "NODE" }, Nodes.map(nodeRow));
    if (flags.nodes) show(env, nodes());
    else if (app === undefined) {
      show(env, table({ App: "APP", Nodes: "NODES" }, byMemory(appRows(Services, data))));
      if ((flags.format ?? "table") === "table") {
        show(env, "\n");
        show(env, nodes());
      }
    } else {
      const own = Services.filter(({ App, Name }) => App === app || Name === app);
      if (own.length === 0) {
        const hint = orDidYouMean(app, Services.map(({ App }) => App), "fleet stats");
        throw new FleetError("not-found", `no such stack or service: ${app}${hint}`);
      }
      const rows = own.flatMap((service) => serviceRows(service, data));
      show(env, table({ Service: "SERVICE", Node: "NODE" }, byMemory(rows)));
    }
    for (const { Name, Problem } of Nodes) {
      if (Problem) warn(`The figures of ${Name} are missing: ${Problem}.`);
    }
    if (!flags.nodes && usedBy(Services, "Memory").isUnmeasured) {
      warn("A node does not count the memory of containers: fleet doctor names the cure.");
    }
  },
});

const byMemory = <Row extends { MemoryBytes: number | null }>(rows: Row[]): Row[] =>
  rows.sort((a, b) => (b.MemoryBytes ?? 0) - (a.MemoryBytes ?? 0));

/** The texts of the table, and numbers for programs. */
const figures = (services: readonly ServiceStats[], data: readonly ListedVolume[]) => ({
  ...serviceCells(services, data),
  NanoCPUs: usedBy(services, "Cpu").value ?? null,
  MemoryBytes: usedBy(services, "Memory").value ?? null,
  DiskBytes: sizeOfData(dataOf(data, services)).value ?? null,
});

/** The nodes on which these services run or have data. */
function nodesOf(services: readonly ServiceStats[], data: readonly ListedVolume[]): string[] {
  const places = [...services.flatMap(({ Nodes }) => Nodes), ...dataOf(data, services)];
  const missing = services.flatMap(({ Missing }) => Missing);
  return [...new Set([...places.map(({ Node }) => Node), ...missing])].sort();
}

const appRows = (all: readonly ServiceStats[], data: readonly ListedVolume[]) =>
  [...Map.groupBy(all, ({ App }) => App)].map(([App, services]) => (
    { App, Nodes: nodesOf(services, data).join(","), ...figures(services, data) }
  ));

function serviceRows(service: ServiceStats, data: readonly ListedVolume[]) {
  const nodes = nodesOf([service], data);
  return (nodes.length > 0 ? nodes : [""]).map((Node) => {
    const isHere = (one: { Node: string }) => one.Node === Node;
    const Missing = service.Missing.filter((name) => name === Node);
    const here = { ...service, Nodes: service.Nodes.filter(isHere), Missing };
    return { Service: service.Name, Node, ...figures([here], data.filter(isHere)) };
  });
}

const nodeRow = (node: NodeStats) => ({
  Node: node.Name,
  ...nodeCells(node),
  NanoCPUs: node.Used?.Cpu ?? null,
  MemoryBytes: node.Used?.Memory ?? null,
  DiskBytes: node.Used?.Disk ?? null,
});
