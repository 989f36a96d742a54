import { FAULT_KINDS } from "@/src/base/fault_kinds.ts";
import type { ApiNode, ApiSwarm, ClusterInfo } from "@/src/client/api_types.ts";
import { addListFlags, type ListFlags } from "../list_flags.ts";
import { filtersText } from "@/src/client/query.ts";
import { type ListShape, renderList } from "../render/list.ts";
import { naturalCompare } from "../render/natural_sort.ts";
import { title } from "../render/text.ts";
import { ownNodeId, toleranceSentence } from "@/src/client/nodes.ts";
import { hostNameNotes } from "@/src/model/networks/host_name_notes.ts";
import { type ListUsage, listUsage } from "../usage.ts";
import { defineVerb } from "../verb.ts";
import { show } from "../show.ts";
import type { Output } from "../render/table.ts";

const NODE_LIST: ListShape = {
  headers: {
    ID: "ID",
    Self: "SELF",
    Hostname: "HOSTNAME",
    Status: "STATUS",
    Availability: "AVAILABILITY",
    ManagerStatus: "MANAGER STATUS",
    EngineVersion: "ENGINE VERSION",
    TLSStatus: "TLS STATUS",
    CertExpiry: "CERT EXPIRY",
    CertDaysLeft: "CERT DAYS LEFT",
  },
  columns: ["IDAndSelf", "Hostname", "Status", "Availability", "ManagerStatus", "EngineVersion"],
  minor: ["IDAndSelf", "EngineVersion", "CPU", "Disk", "Memory"],
};

export const verb = defineVerb({
  define: (command) =>
    addListFlags(command).examples(
      "fleet node ls --filter role=manager",
      "fleet node ls --format '{{.Hostname}} {{.Status}}'",
      "fleet node ls --format 'table {{.Hostname}}\t{{.TLSStatus}}\t{{.CertDaysLeft}}'",
    ),
  async run({ client, env }, _args, flags) {
    const filters = filtersText(flags.filter);
    const [nodes, self] = await Promise.all([
      client.get<ApiNode[]>("/nodes", { query: { filters } }),
      flags.quiet ? "" : ownNodeId(client),
    ]);
    // Fetch the cluster's CA only for custom formats, which may show the TLS status. The default
    // table has no such column.
    const needsTls = !flags.quiet && Boolean(flags.format) && flags.format !== "table";
    const cluster = needsTls ? await client.get<ApiSwarm>("/swarm") : undefined;
    const usage = await listUsage({ client, env }, flags, "nodes");
    // Docker marks the id. A narrow terminal leaves that out, but never the host name.
    const marked = env.stdout.isTTY ? "Hostname" : "IDAndSelf";
    show(env, renderNodes(nodes, { self, marked }, cluster, flags, usage));
    if (!flags.quiet && !flags.format) env.stderr.write(nodes.map(stoppedEngineNote).join(""));
    // Print other notes only on a terminal, because scripts may parse the table.
    if (!env.stdout.isTTY || flags.quiet || flags.format) return;
    for (const { node, text, fix } of hostNameNotes(nodes)) {
      env.stderr.write(`\n${node}: ${text}${fix ? `\n  ${fix}` : ""}\n`);
    }
    const sentence = await toleranceSentence(client);
    if (sentence) env.stderr.write(`\n${sentence}\n`);
  },
});

/** The status "Down" alone would send people to a machine that is in order. */
function stoppedEngineNote(node: ApiNode): string {
  if (!node.EngineStopped) return "";
  const { sentence, wayOut } = FAULT_KINDS["engine-stopped"];
  return `\n${hostname(node)}: ${sentence}\n  ${wayOut}\n`;
}

/** The list in the requested format, sorted by host name. The column `marked` gets the star. */
function renderNodes(
  nodes: readonly ApiNode[],
  { self, marked }: { readonly self: string; readonly marked: "Hostname" | "IDAndSelf" },
  cluster: ClusterInfo | undefined,
  flags: ListFlags,
  usage: ListUsage,
): Output {
  const rows = [...nodes]
    .sort((a, b) => naturalCompare(hostname(a), hostname(b)) || (a.ID < b.ID ? -1 : 1))
    .map((node) => ({ ...nodeRow(node, self, cluster), ...usage.ofNode(node.ID) }));
  const shape = { ...NODE_LIST, headers: { ...NODE_LIST.headers, IDAndSelf: "ID" } };
  const table = !flags.format || flags.format === "table";
  // Only the default table marks the connected node with a star. Other formats use the `Self`
  // field.
  const tableRows = rows.map((row) => ({ ...row, IDAndSelf: row.ID }))
    .map((row) => row.Self ? { ...row, [marked]: `${row[marked]} *` } : row);
  return renderList(usage.shape(shape), table ? tableRows : rows, flags);
}

function nodeRow(node: ApiNode, self: string, cluster: ClusterInfo | undefined) {
  return {
    ID: node.ID,
    Self: node.ID === self,
    Hostname: hostname(node),
    Status: title(node.Status?.State ?? ""),
    Availability: title(node.Spec?.Availability ?? "active"),
    ManagerStatus: managerText(node),
    TLSStatus: tlsText(node, cluster),
    EngineVersion: node.Description?.Engine?.EngineVersion ?? "",
    CertExpiry: node.CertificateExpiry,
    CertDaysLeft: node.CertificateDaysLeft,
  };
}

function hostname(node: ApiNode): string {
  return node.Spec?.Name || (node.Description?.Hostname ?? "");
}

function managerText(node: ApiNode): string {
  if (!node.ManagerStatus) return "";
  return node.ManagerStatus.Leader ? "Leader" : title(node.ManagerStatus.Reachability ?? "");
}

function tlsText(node: ApiNode, cluster: ClusterInfo | undefined): string {
  const own = node.Description?.TLSInfo;
  if (!own?.TrustRoot || !cluster?.TLSInfo) return "Unknown";
  const current = own.TrustRoot === cluster.TLSInfo.TrustRoot &&
    own.CertIssuerSubject === cluster.TLSInfo.CertIssuerSubject &&
    own.CertIssuerPublicKey === cluster.TLSInfo.CertIssuerPublicKey;
  return current ? "Ready" : "Needs Rotation";
}
