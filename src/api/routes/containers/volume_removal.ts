import type { Hono } from "hono";
import { placeOn } from "../../../core/data/location/places.ts";
import type { Backend } from "../../backend.ts";
import { nodesData } from "../../data_feature.ts";
import { type EngineFetch, passOn } from "../../engine_fetch.ts";

const FORGET_TIMEOUT_MS = 5_000;

/**
 * Handles `docker volume rm`. The person has named the volume, so no task waits for its data. A
 * worker, or a manager without a leader, cannot record that: the data then counts as missing.
 */
export function volumeRemovalRoute(app: Hono, backend: Backend, engine: EngineFetch): void {
  app.delete("/volumes/:name", async (c) => {
    const response = await passOn(c, engine);
    if (!response.ok) return response;
    const [name, { nodeId }] = [c.req.param("name"), backend.localState()];
    const signal = AbortSignal.timeout(FORGET_TIMEOUT_MS);
    await backend.read((view) => placeOn(view.get("volume", name), nodeId), signal)
      .then(async ({ value }) => value && (await nodesData(backend, signal)).forget(name, nodeId))
      .catch(() => {});
    return response;
  });
}
