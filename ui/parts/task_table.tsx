import type { TaskRow } from "@/src/api/ui/rows.ts";
import { ago, inLocalTime, shortId, taskLabel } from "../format.ts";
import { useNow } from "../hooks.ts";
import { taskState } from "../states.ts";
import { store } from "../store.ts";
import { isOperator } from "../api.ts";
import { Dot, Empty, Table } from "./basics.tsx";

/** Maximum number of rows. A note below the table says how many are left out. */
const MAX_ROWS = 300;

export function nodeLabel(id: string): string {
  return id === "" ? "no machine yet" : store.tables.node.get(id)?.name ?? shortId(id);
}

/** Whether this person can open a terminal in the task now. */
export const hasTerminal = ({ state, node }: TaskRow): boolean =>
  isOperator() && state === "running" && store.tables.node.get(node)?.state !== "down";

/**
 * A table of tasks that shows the reason for each task's state. Older tasks in a slot are shown as
 * history below the slot's newest task.
 */
export function TaskTable(
  { tasks, caption, withNode = true }: {
    tasks: readonly TaskRow[];
    caption: string;
    withNode?: boolean;
  },
) {
  const now = useNow(5_000);
  if (tasks.length === 0) return <Empty title="No tasks">Nothing runs here.</Empty>;
  const shown = tasks.slice(0, MAX_ROWS);
  const head = ["Task", ...(withNode ? ["Machine"] : []), "State", "Wanted", "Since", "Reason", ""];
  return (
    <>
      <Table caption={caption} head={head}>
        {shown.map((task, i) => {
          const older = i > 0 && shown[i - 1]!.service === task.service && task.slot > 0 &&
            shown[i - 1]!.slot === task.slot;
          const isLost = store.tables.node.get(task.node)?.state === "down";
          return (
            <tr key={task.id} class={older ? "older" : ""} data-task={task.id}>
              <td>
                <span title={task.id}>{older ? "↳ " : ""}{taskLabel(task)}</span>
              </td>
              {withNode && (
                <td>
                  {task.node ? <a href={`#/node/${task.node}`}>{nodeLabel(task.node)}</a> : "–"}
                </td>
              )}
              <td>
                <Dot {...taskState(task, isLost)} />
              </td>
              <td>{task.desired}</td>
              <td class="number">{ago(task.since, now)}</td>
              <td class="reason">
                {inLocalTime(task.error || (task.state === "pending" ? task.message : ""))}
                {task.exit !== null && task.exit !== 0 &&
                  !task.error.includes(`(${task.exit})`) && ` (exit code ${task.exit})`}
              </td>
              <td class="actions">
                {task.container && <a class="button" href={`#/logs/task/${task.id}`}>Logs</a>}
                {hasTerminal(task) && <a class="button" href={`#/terminal/${task.id}`}>Terminal</a>}
              </td>
            </tr>
          );
        })}
      </Table>
      {tasks.length > MAX_ROWS && <p class="soft">and {tasks.length - MAX_ROWS} more</p>}
    </>
  );
}
