import { FleetError, withCause } from "@/src/base/errors.ts";
import {
  amountText,
  type NodeStats,
  type ServiceStats,
  type Stats,
  usedBy,
} from "@/src/features/history/model/stats.ts";
import {
  type DiskPart,
  type DiskSizes,
  type DiskUseAnswer,
  partsOfServices,
  sizesOfServices,
} from "@/src/features/volumes/listing/disk_use.model.ts";
import { orDidYouMean } from "./nearest.ts";
import { renderList } from "./render/list.ts";
import { bytesText } from "./render/text.ts";
import { measureDisks, nodeCells, serviceCells, USAGE_HEADERS } from "./usage.ts";
import { defineVerb } from "./verb.ts";
import { show } from "./show.ts";

const SIZE_HEADERS = {
  Data: "DATA",
  Copies: "COPIES",
  OldData: "OLD DATA",
  Images: "IMAGES",
  Logs: "LOGS",
};

export const verb = defineVerb({
  define: (command) =>
    command.argument("[app]", "Stack or service, to see each service on each node")
      .flag("--nodes", "Show only the nodes, also with --format")
      .value("--format <string>", "table, 'table TEMPLATE', json, yaml, or a Go template")
      .addHelpText(
        "after",
        "\nAs in docker stats, 100% is one CPU. An app's DISK is the sum of the five columns after it.\n" +
          "A node's DISK is the used room on its disk. Its SUM is the part that apps and containers use.",
      ).examples("fleet stats", "fleet stats shop", "fleet stats --nodes --format json"),
  async run({ client, env, warn }, [app], flags) {
    if (flags.nodes && app !== undefined) {
      throw new FleetError("invalid", "--nodes shows whole machines: leave out the app");
    }
    const [{ Nodes, Services }, disks] = await Promise.all([
      client.get<Stats>("/fleet/stats"),
      measureDisks(client),
    ]);
    const figureHeaders = { ...USAGE_HEADERS, ...SIZE_HEADERS };
    const table = (headers: Record<string, string>, rows: Record<string, unknown>[]) =>
      renderList({ headers: { ...headers, ...figureHeaders } }, rows, flags);
    const nodes = () => {
      const headers = { Node: "NODE", ...figureHeaders, Sum: "SUM" };
      return renderList({ headers }, Nodes.map((node) => nodeRow(node, disks)), flags);
    };
    if (flags.nodes) show(env, nodes());
    else if (app === undefined) {
      show(env, table({ App: "APP", Nodes: "NODES" }, byMemory(appRows(Services, disks.Parts))));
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
      const rows = own.flatMap((service) => serviceRows(service, disks.Parts));
      show(env, table({ Service: "SERVICE", Node: "NODE" }, byMemory(rows)));
    }
    for (const { Name, Problem } of Nodes) {
      if (Problem) warn(`${withCause(`The figures of ${Name} are missing`, Problem)}.`);
    }
    const isSaid = (text: string) =>
      Nodes.some(({ Name, Problem }) => Problem && text.startsWith(`${Name}: `));
    for (const problem of disks.Problems.filter((text) => !isSaid(text))) {
      warn(`Sizes are missing on ${problem}.`);
    }
    if (!flags.nodes && usedBy(Services, "Memory").isUnmeasured) {
      warn("A node does not count the memory of containers: fleet doctor names the cure.");
    }
  },
});

const byMemory = <Row extends { MemoryBytes: number | null }>(rows: Row[]): Row[] =>
  rows.sort((a, b) => (b.MemoryBytes ?? 0) - (a.MemoryBytes ?? 0));

/** The texts of the table, and numbers for programs. */
function sizeFields(sizes: DiskSizes | undefined) {
  const kinds = {
    Data: "data",
    Copies: "copies",
    OldData: "kept",
    Images: "images",
    Logs: "logs",
    Sum: "sum",
  } as const;
  return Object.fromEntries(
    Object.entries(kinds).flatMap(([field, kind]) => [
      [field, sizes ? amountText(sizes[kind], bytesText) : "?"],
      [`${field}Bytes`, sizes?.[kind].value ?? null],
    ]),
  );
}

const namesOf = (services: readonly ServiceStats[]): string[] => services.map(({ Name }) => Name);

function figures(services: readonly ServiceStats[], parts: readonly DiskPart[]) {
  const sizes = sizesOfServices(parts, namesOf(services));
  return {
    ...serviceCells(services, parts),
    ...sizeFields(sizes),
    NanoCPUs: usedBy(services, "Cpu").value ?? null,
    MemoryBytes: usedBy(services, "Memory").value ?? null,
    DiskBytes: sizes.sum.value ?? null,
  };
}

/** The nodes on which these services run or take room. */
function nodesOf(services: readonly ServiceStats[], parts: readonly DiskPart[]): string[] {
  const places = [
    ...services.flatMap(({ Nodes }) => Nodes),
    ...partsOfServices(parts, namesOf(services)),
  ];
  const missing = services.flatMap(({ Missing }) => Missing);
  return [...new Set([...places.map(({ Node }) => Node), ...missing])].sort();
}

const appRows = (all: readonly ServiceStats[], parts: readonly DiskPart[]) =>
  [...Map.groupBy(all, ({ App }) => App)].map(([App, services]) => (
    { App, Nodes: nodesOf(services, parts).join(","), ...figures(services, parts) }
  ));

function serviceRows(service: ServiceStats, parts: readonly DiskPart[]) {
  const nodes = nodesOf([service], parts);
  return (nodes.length > 0 ? nodes : [""]).map((Node) => {
    const isHere = (one: { Node: string }) => one.Node === Node;
    const Missing = service.Missing.filter((name) => name === Node);
    const here = { ...service, Nodes: service.Nodes.filter(isHere), Missing };
    return { Service: service.Name, Node, ...figures([here], parts.filter(isHere)) };
  });
}

const nodeRow = (node: NodeStats, disks: DiskUseAnswer) => ({
  Node: node.Name,
  ...nodeCells(node),
  ...sizeFields(disks.Nodes.find(({ Node }) => Node === node.Name)?.Sizes),
  NanoCPUs: node.Used?.Cpu ?? null,
  MemoryBytes: node.Used?.Memory ?? null,
  DiskBytes: node.Used?.Disk ?? null,
});
