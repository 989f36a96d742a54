/** The routes that plan a volume's standby copies, and put one in use. */
import { int, obj, opt } from "@/src/model/json.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { dataNameOf, foundVolume } from "../inventory/handlers/data_name.ts";
import { ensureReported } from "../inventory/handlers/refresh_records.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { FleetError } from "@/src/base/errors.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { withFirst } from "@/src/core/data/waits/loss.ts";
import type { Backend } from "@/src/api/backend.ts";
import { checkRoomForCopies } from "./room_for_copies.calls.ts";
import { chooseCopy } from "./core/copy_choice.ts";
import { nodeLink } from "@/src/api/node_answer.ts";

const ADOPT_TIMEOUT_MS = 10 * 60_000;
const ADOPT_POLL_MS = 100;

const UpdateBody = obj({ Copies: opt(int), EveryMs: opt(int), TakeOverMs: opt(int) });

export const copyRoutes: readonly Route[] = [
  route("POST /fleet/volumes/:name/update", "Plan a volume's copies", {
    dashboard: "operator",
    body: [UpdateBody, "volume"],
    async serve(c, { backend, body: { Copies, EveryMs, TakeOverMs } }) {
      const hasPlan = (volume: Volume) => volume.CopyPlan;
      const name = await dataNameOf(backend, c.req.param("name"), c.req.raw.signal, hasPlan);
      await ensureReported(backend, name, c.req.raw.signal);
      const plan = {
        ...(Copies === undefined ? {} : { Count: Copies }),
        ...(EveryMs === undefined ? {} : { EveryMs }),
        ...(TakeOverMs === undefined ? {} : { TakeOverMs }),
      };
      await backend.call("volume.update", { name, plan }, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
  route("POST /fleet/volumes/:name/use-copy", "Replace a volume's data with a copy", {
    dashboard: "operator",
    async serve(c, { backend }) {
      const name = await dataNameOf(backend, c.req.param("name"), c.req.raw.signal);
      return c.json({ At: await useCopy(backend, name, c.req.raw.signal) });
    },
  }),
];

/**
 * Returns the time at which the copy was made.
 * @throws FleetError conflict, not-found, unavailable, timeout
 */
async function useCopy(
  backend: Backend,
  name: string,
  signal: AbortSignal,
): Promise<string> {
  const { value: copy } = await backend.read((view) => chooseCopy(view, foundVolume(view, name)));
  await useCopies(backend, [{ ...copy, names: withFirst(name, copy.names) }], signal);
  return copy.at;
}

/**
 * Replaces several sets of data with their copies on the nodes `nodeId`. It checks the room for all
 * of them before it replaces any.
 */
export async function useCopies(
  backend: Backend,
  copies: readonly { readonly names: readonly string[]; readonly nodeId: string }[],
  signal: AbortSignal,
): Promise<void> {
  for (const [nodeId, onNode] of Map.groupBy(copies, (copy) => copy.nodeId)) {
    const { value: node } = await backend.read((view) => view.get("node", nodeId), signal);
    const request = { names: onNode.flatMap(({ names }) => names), nowMs: Date.now() };
    if (node) await checkRoomForCopies(nodeLink(backend), node, request, signal);
  }
  // One name stands for its whole set.
  for (const { names, nodeId } of copies) {
    await backend.call("volume.take-over", { name: names[0]!, nodeId }, signal);
  }
  for (const { names, nodeId } of copies) {
    await untilCopyIsInPlace(backend, names[0]!, nodeId, signal);
  }
}

async function untilCopyIsInPlace(
  backend: Backend,
  name: string,
  nodeId: string,
  caller: AbortSignal,
): Promise<void> {
  const signal = AbortSignal.any([caller, AbortSignal.timeout(ADOPT_TIMEOUT_MS)]);
  for (;;) {
    const { value: volume } = await backend.read((view) => foundVolume(view, name));
    const place = placeOn(volume, nodeId);
    if (!place) throw new FleetError("unavailable", volume.CopyProblem ?? "the copy was given up");
    // The record of the node's data is marked `Adopting` until the copy is in place.
    if (!place.Adopting) return;
    if (signal.aborted) {
      throw new FleetError(
        "timeout",
        `the copy of ${name} is not in place yet: see fleet volume ls`,
      );
    }
    await new Promise((resolve) => setTimeout(resolve, ADOPT_POLL_MS));
  }
}
