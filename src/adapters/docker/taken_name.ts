/** A revived task needs its name again, although its own container is gone. */
import { type Task, taskName } from "../../model/tasks/task.ts";
import { type EngineApi, engineCall, engineFind, tolerateGone } from "./engine.ts";
import type { Inspection } from "./inspection.ts";
import { LABEL } from "./labels.ts";

/**
 * Another program's replacement can have the name, or a container whose id was never reported. One
 * that has run is only renamed, because it may hold files that a person wants.
 */
export async function freeName(engine: EngineApi, task: Task, signal: AbortSignal): Promise<void> {
  const name = taskName(task);
  const path = `/containers/${encodeURIComponent(name)}/json`;
  const found = await engineFind<Inspection>(engine, path, signal);
  if (found?.Config.Labels?.[LABEL.taskId] !== task.ID) return;
  const aside = encodeURIComponent(`${name}-${found.Id.slice(0, 12)}`);
  await tolerateGone(
    found.State.Status === "created"
      ? engineCall(engine, "DELETE", `/containers/${found.Id}`, { signal })
      : engineCall(engine, "POST", `/containers/${found.Id}/rename?name=${aside}`, { signal }),
  );
}
