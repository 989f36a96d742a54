/** 0.4.0 has held Compose's names with empty containers, which keep those names from the tasks. */
import { pause } from "../../../base/abortable.ts";
import { listContainers } from "../../docker/container_lists.ts";
import { type EngineApi, engineCall, tolerateGone } from "../../docker/engine.ts";
import { LABEL } from "../../docker/labels.ts";

const PLACEHOLDER_LABEL = "io.fleet.placeholder";
const PLACEHOLDER_IMAGE = "use-fleet-compose";
const RETRY_MS = 30_000;

/** Tries until the engine has removed them, or the signal aborts. Never throws. */
export async function removePlaceholders(
  engine: EngineApi,
  nodeId: string,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    try {
      return await removeOnce(engine, nodeId, signal);
    } catch {
      await pause(RETRY_MS, signal);
    }
  }
}

async function removeOnce(engine: EngineApi, nodeId: string, signal: AbortSignal): Promise<void> {
  const remove = (path: string): Promise<unknown> =>
    tolerateGone(engineCall(engine, "DELETE", path, { signal }));
  const label = [`${LABEL.owner}=${nodeId}`, PLACEHOLDER_LABEL];
  const found = await listContainers(engine, { all: true, filters: { label } }, signal);
  for (const { Id, Labels } of found) {
    if (!Labels?.[LABEL.taskId]) await remove(`/containers/${Id}`);
  }
  if (found.length > 0) await remove(`/images/${PLACEHOLDER_IMAGE}`);
}
