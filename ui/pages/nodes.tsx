import { isOperator } from "../api.ts";
import { backTo, showPage, useStore } from "../hooks.ts";
import { bytes, cpus } from "../format.ts";
import { Badge, Bar, Empty, Table } from "../parts/basics.tsx";
import { nodeState } from "../states.ts";
import { reserved } from "../task_counts.ts";
import { AddNode } from "./node_changes.tsx";
import type { NodeRow } from "../../src/api/ui/rows.ts";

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
  const members = new Map(store.cluster?.managers.map((m) => [m.node, m]));
  if (nodes.length === 0) return <Empty title="No nodes" />;
  return (
    <>
      <div class="page-head">
        <h1>Nodes</h1>
        {isOperator() && (
          <button
            type="button"
            class="primary"
            onClick={() => showPage("#/nodes/add")}
          >
            Add a node…
          </button>
        )}
      </div>
      {asked === "add" && isOperator() && <AddNode onClose={() => backTo("#/nodes")} />}
      <Table
        caption="Nodes"
        head={[
          "Node",
          "State",
          "Availability",
          "Manager",
          "Tasks",
          "CPU reserved",
          "Memory reserved",
          "Engine",
        ]}
      >
        {nodes.map((node) => {
          const used = reserved(store.tasksByNode.get(node.id) ?? [], node.state);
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
              <td>
                <Bar
                  value={used.cpus}
                  of={node.cpus}
                  label={`${cpus(used.cpus)} of ${cpus(node.cpus)}`}
                />
              </td>
              <td>
                <Bar
                  value={used.memory}
                  of={node.memory}
                  label={`${bytes(used.memory)} of ${bytes(node.memory)}`}
                />
              </td>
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
