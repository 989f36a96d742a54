import { isOperator } from "../api.ts";
import { backTo, showPage, useStore } from "../hooks.ts";
import { bytes, cpus } from "../format.ts";
import { Badge, Bar, Empty, Table } from "../parts/basics.tsx";
import { USAGE_HEAD, useStats } from "../parts/usage.tsx";
import { nodeState } from "../states.ts";
import { reserved } from "../task_counts.ts";
import { AddNode } from "./node_changes.tsx";
import type { NodeRow } from "@/src/api/ui/rows.ts";

export function daysLeft(node: NodeRow): number | undefined {
  if (node.certificate === 0) return undefined;
  return Math.floor((node.certificate - Date.now()) / 86_400_000);
}

/**
 * The page that lists all nodes. The `asked` prop comes from the URL; the value "add" opens the
 * dialog for adding a node.
 */
export function Nodes({ asked }: { asked: string }) {
  const store = useStore();
  const nodes = store.list("node");
  const stats = useStats();
  const members = new Map(store.cluster?.managers.map((m) => [m.node, m]));
  if (nodes.length === 0) return <Empty title="No machines" />;
  return (
    <>
      <div class="page-head">
        <h1>Machines</h1>
        {isOperator() && (
          <button
            type="button"
            class="primary"
            onClick={() => showPage("#/nodes/add")}
          >
            Add a machine…
          </button>
        )}
      </div>
      {asked === "add" && isOperator() && <AddNode onClose={() => backTo("#/nodes")} />}
      <Table
        caption="Machines"
        head={[
          "Machine",
          "State",
          "Availability",
          "Manager",
          "Tasks",
          ...USAGE_HEAD,
          "Engine",
        ]}
      >
        {nodes.map((node) => {
          const used = reserved(store.tasksByNode.get(node.id) ?? [], node.state);
          const now = stats.kind === "there"
            ? stats.value.Nodes.find(({ ID }) => ID === node.id)?.Used
            : undefined;
          const member = members.get(node.id);
          return (
            <tr key={node.id}>
              <td>
                <a href={`#/node/${node.id}`}>{node.name}</a> <span class="soft">{node.addr}</span>
              </td>
              <td>
                <Badge {...nodeState(node, store.cluster?.silent.includes(node.id))} />
              </td>
              <td>{node.availability}</td>
              <td>
                {store.cluster?.leader === node.id
                  ? "leader"
                  : member
                  ? member.reachable ? "reachable" : "unreachable"
                  : ""}
              </td>
              <td class="number">{used.running}</td>
              {([
                [now?.Cpu, node.cpus, cpus, used.cpus],
                [now?.Memory, node.memory, bytes, used.memory],
                [now?.Disk, now?.DiskTotal ?? 0, bytes, 0],
              ] as const).map(([value, of, format, held], i) => (
                <td key={i}>
                  {value === undefined
                    ? stats.kind === "loading" ? "…" : "?"
                    : <Bar value={value} of={of} label={`${format(value)} of ${format(of)}`} />}
                  {held > 0 && <div class="soft">{format(held)} reserved</div>}
                </td>
              ))}
              <td>{node.engine}</td>
            </tr>
          );
        })}
      </Table>
      <p class="soft" data-tolerance>
        {members.size === 1
          ? "1 manager. With three, the cluster can still be changed while one is down."
          : store.cluster?.tolerance}
      </p>
    </>
  );
}
