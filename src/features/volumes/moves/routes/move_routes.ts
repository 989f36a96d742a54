/** The routes that move a volume or a whole stack, and cancel that. */
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { bool, obj, opt, str } from "@/src/model/json.ts";
import type { View } from "@/src/model/view.ts";
import { MOVED_KEPT_MS } from "@/src/model/data/volume.ts";
import { lookUp } from "@/src/api/routes/lookup.ts";
import { dataNameOf, stackIn } from "../../inventory/routes/data_name.ts";
import { ensureReported } from "../../inventory/routes/refresh_records.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { projectData, projectOfData } from "@/src/core/data/location/project_data.ts";
import { checkFloor } from "@/src/model/cluster/floor.ts";
import { previewMove, rehearseMove, untilStable } from "../core/move_rehearsal.ts";
import type { StackMoveAnswer } from "../model/stack_move.ts";

const MoveBody = obj({ From: opt(str), To: opt(str), ForDrain: opt(bool) });
const StackMoveBody = obj({ Node: str, DryRun: opt(bool) });

export const moveRoutes: readonly Route[] = [
  route("POST /fleet/volumes/:name/move", "Move a volume", {
    dashboard: "operator",
    body: [MoveBody, "move"],
    async serve(c, { backend, body: { From, To, ForDrain } }) {
      const name = await dataNameOf(backend, c.req.param("name"), c.req.raw.signal);
      await ensureReported(backend, name, c.req.raw.signal);
      const { value: nodeIds } = await backend.read((view) => ({
        ...(To === undefined ? {} : { to: lookUp(view, "node", To).ID }),
        ...(From === undefined ? {} : { from: lookUp(view, "node", From).ID }),
      }));
      const args = { name, ...nodeIds, ...(ForDrain && { isForDrain: true }) };
      const { id, to } = await backend.call("volume.move", args, c.req.raw.signal);
      const { value: answer } = await backend.read((view) => startedMove(view, name, id, to));
      return c.json(answer, 201);
    },
  }),
  route("POST /fleet/volumes/:name/cancel", "Cancel a move", {
    async serve(c, { backend }) {
      const name = await dataNameOf(backend, c.req.param("name"), c.req.raw.signal);
      await backend.call("volume.cancel", { name }, c.req.raw.signal);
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
      const { value: move } = await backend.read((view) => rehearseMove(view, name, Node));
      const answer: StackMoveAnswer = DryRun
        ? await previewMove(backend, move, signal)
        : await backend.call("stack.move", { name, to: move.to }, signal);
      return c.json(answer);
    },
  }),
  route("POST /fleet/stacks/:stack/cancel-move", "Cancel a stack's move", {
    dashboard: "operator",
    async serve(c, { backend }) {
      await backend.read((view) => checkFloor(view, "the data of whole stacks"));
      await backend.call("stack.cancel-move", { name: stackIn(c) }, c.req.raw.signal);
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
  const moving = [...view.all("volume")].filter(({ Move, LastMove }) =>
    (Move ?? LastMove)?.ID === id
  );
  const move = moving[0]?.Move ?? moving[0]?.LastMove;
  const source = view.get("node", move?.From ?? "");
  const With = moving.map(({ ID }) => ID).filter((other) => other !== name).sort();
  const project = projectOfData(view, name, source?.ID ?? "");
  const splitsProject = projectData(view, project)
    .some((data) => data.nodeId !== to && !moving.some(({ ID }) => ID === data.name));
  return {
    ID: id,
    To: nameOfNode(view, to),
    ...(With.length > 0 ? { With } : {}),
    ...(source && { Kept: { Node: nameOfNode(view, source.ID), ForMs: MOVED_KEPT_MS } }),
    ...(splitsProject && project !== undefined && { Splits: project }),
  };
}
