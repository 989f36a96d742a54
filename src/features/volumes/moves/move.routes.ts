/** The routes that move a volume or a whole stack, and cancel that. */
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { bool, obj, opt, str } from "@/src/model/json.ts";
import type { View } from "@/src/model/view.ts";
import { MOVED_KEPT_MS, type Volume } from "@/src/model/data/volume.ts";
import { lookUp, stackIn } from "@/src/api/routes/lookup.ts";
import { dataNameOf } from "../inventory/handlers/data_name.ts";
import { ensureReported } from "../inventory/handlers/refresh_records.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { projectData, projectOfData } from "@/src/core/data/location/project_data.ts";
import { rehearseMove, rehearseVolumeMove } from "./core/move_rehearsal.ts";
import { FleetError } from "@/src/base/errors.ts";
import { leavingServices } from "./core/leaving_services.ts";
import { findDataInTheWay } from "./find_data_in_the_way.handlers.ts";
import type { StackMoveAnswer } from "./stack_move.model.ts";
import type { Backend } from "@/src/api/backend.ts";
import { next } from "@/src/api/routes/next.ts";
import { roomForMove } from "./room_for_move.calls.ts";
import { checkStackExists } from "../inventory/core/stack_data.ts";
import { nodeLink } from "@/src/api/node_answer.ts";
import { projectWarning } from "../inventory/core/inner_folders.ts";
import { stackLookups } from "../jobs/stack_lookups.model.ts";
import { moveOf } from "./move_job.model.ts";

const MoveBody = obj({ From: opt(str), To: opt(str), ForDrain: opt(bool) });
const StackMoveBody = obj({ Node: str, DryRun: opt(bool) });

export const moveRoutes: readonly Route[] = [
  route("POST /fleet/volumes/:name/move", "Move a volume", {
    dashboard: "operator",
    body: [MoveBody, "move"],
    async serve(c, { backend, body: { From, To, ForDrain } }) {
      const { signal } = c.req.raw;
      const name = await dataNameOf(backend, c.req.param("name"), signal);
      await ensureReported(backend, name, signal);
      const { value: { args, plan } } = await backend.read((view, nowMs) => {
        const args = {
          name,
          ...(To === undefined ? {} : { to: lookUp(view, "node", To).ID }),
          ...(From === undefined ? {} : { from: lookUp(view, "node", From).ID }),
          ...(ForDrain && { isForDrain: true }),
        };
        return { args, plan: rehearseVolumeMove(view, args, nowMs) };
      });
      const SetsAside = ForDrain ? undefined : await findDataInTheWay(backend, plan, signal);
      const { id, to } = await backend.call("volume.move", args, signal);
      const { value: answer } = await backend.read((view) => startedMove(view, name, id, to));
      return c.json({ ...answer, ...(SetsAside !== undefined && { SetsAside }) }, 201);
    },
  }),
  route("POST /fleet/volumes/:name/cancel", "Cancel a move", {
    async serve(c, { backend }) {
      const name = await dataNameOf(backend, c.req.param("name"), c.req.raw.signal);
      await backend.call("job.cancel", { name, of: "volume", kinds: ["move"] }, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
  route("POST /fleet/stacks/:stack/move", "Move all of a stack's data to a node", {
    dashboard: "operator",
    body: [StackMoveBody, "move"],
    async serve(c, { backend, body: { Node, DryRun } }) {
      const name = stackIn(c);
      const { signal } = c.req.raw;
      await untilStable(backend, name, signal);
      const { value: { target, plan, data, checkFiles } } = await backend.read((view) => {
        checkStackExists(view, name);
        const target = lookUp(view, "node", Node);
        const move = rehearseMove(view, name, target.ID, Date.now());
        const services = leavingServices(view, { data: move.data, stack: name, to: target.ID });
        const checkFiles = stackLookups(view)?.fileCheck(view, services, target.ID);
        return { target, ...move, checkFiles };
      });
      const read = async <T>(look: (view: View) => T) => (await backend.read(look, signal)).value;
      const refusals = await checkFiles?.(nodeLink(backend), read, signal) ?? [];
      if (refusals.length > 0 && !DryRun) throw new FleetError("conflict", refusals.join("; "));
      if (!DryRun) return c.json(await backend.call("stack.move", { name, to: target.ID }, signal));
      const known = [...plan.Problems, ...refusals];
      if (known.length > 0) return c.json({ ...plan, Problems: known });
      const Problems = await roomForMove(nodeLink(backend), data, target, signal);
      if (Problems.length > 0) return c.json({ ...plan, Problems });
      const move = { names: data.map(({ Name }) => Name), to: target.ID };
      const setsAside = await findDataInTheWay(backend, move, signal);
      const answer: StackMoveAnswer = { ...plan, Lines: plan.Lines.concat(setsAside ?? []) };
      return c.json(answer);
    },
  }),
  route("POST /fleet/stacks/:stack/cancel-move", "Cancel a stack's move", {
    dashboard: "operator",
    async serve(c, { backend }) {
      const name = stackIn(c);
      await backend.call("job.cancel", { name, of: "stack", kinds: ["move"] }, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
];

/**
 * Describes the move `id` of the volume `name` to the node `to`. `With` is the other data that
 * moves along, and `Kept` says how long the source keeps the old data. `Splits` is a project whose
 * other data stays on another node.
 */
function startedMove(view: View, name: string, id: string, to: string) {
  const latestMove = ({ ID, LastMove }: Volume) => moveOf(view, ID) ?? LastMove;
  const moving = [...view.all("volume")].filter((volume) => latestMove(volume)?.ID === id);
  const move = moving[0] && latestMove(moving[0]);
  const source = view.get("node", move?.From ?? "");
  const With = moving.map(({ ID }) => ID).filter((other) => other !== name).sort();
  const project = projectOfData(view, name, source?.ID ?? "");
  const splitsProject = projectData(view, project)
    .some((data) => data.nodeId !== to && !moving.some(({ ID }) => ID === data.name));
  const Warning = source && projectWarning(view, [name, ...With], source.ID);
  return {
    ID: id,
    To: nameOfNode(view, to),
    ...(Warning && { Warning }),
    ...(With.length > 0 ? { With } : {}),
    ...(source && !Warning &&
      { Kept: { Node: nameOfNode(view, source.ID), ForMs: MOVED_KEPT_MS } }),
    ...(splitsProject && project !== undefined && { Splits: project }),
  };
}

/**
 * Waits for the end of a deployment that has reached its goal and is only being watched. `fleet up`
 * returns at that goal, a few seconds before the end, and a move right after it must not be
 * refused.
 */
async function untilStable(
  backend: Backend,
  stack: string,
  signal: AbortSignal,
): Promise<void> {
  const { value: stacks } = await backend.read(stackLookups);
  if (!stacks) return;
  // Unless `isNew` accepts the value, `next` waits a limited time for a change that `matters`.
  await next(backend, {
    read: (view) => stacks.isOnlyWatched(view, stack),
    isNew: (isWatched) => !isWatched,
    matters: (change) => stacks.endsJudging(change, stack),
  }, signal);
}
