import { FleetError } from "../../../base/errors.ts";
import { decode } from "../../../model/json.ts";
import { longCall } from "../../../roles/exchange/node_calls.ts";
import type { NodeCalls } from "../../../roles/exchange/node_calls.ts";
import type { Host } from "../../node_part.ts";
import { lastLines, probe, volumePaths } from "../adapters/own_containers.ts";
import { Probe } from "../model/update.ts";

export const updateCalls = ({ engine, tasks }: Pick<Host, "engine" | "tasks">): NodeCalls => ({
  "update-image": longCall(async (query, signal) => {
    const [image, auth] = [query.get("image") ?? "", query.get("auth") || undefined];
    const name = await tasks()?.fetchImage(image, auth, signal);
    if (name === undefined) throw new FleetError("unavailable", "the node runs no tasks yet");
    return await volumePaths(engine, name, signal);
  }),
  "update-probe": longCall((query, signal) => {
    const wanted = decode(Probe, JSON.parse(query.get("probe") ?? "{}"), "probe");
    return probe(engine, query.get("container") ?? "", wanted, signal);
  }),
  "update-log": longCall((query, signal) =>
    lastLines(engine, query.get("container") ?? "", signal)
  ),
});
