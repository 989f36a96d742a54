/**
 * The routes behind `fleet volume restore`: one plans the restores, and one starts each of them.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { RestorePlan } from "./core/restore_plan.ts";
import { bool, decode, list, obj, opt, str } from "@/src/model/json.ts";
import { RestorePart, type Snapshot } from "../records/model/snapshot.ts";
import type { Backend } from "@/src/api/backend.ts";
import { lookUp } from "@/src/api/routes/lookup.ts";
import { plainText } from "@/src/api/routes/query.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { withRoom } from "./handlers/room_in_plans.ts";
import { KEPT_ID } from "@/src/features/volumes/kept/kept_tree.model.ts";
import { planOf } from "./handlers/plan_query.ts";
import { dataNameOf } from "@/src/features/volumes/inventory/handlers/data_name.ts";

/**
 * A client that has fetched a plan sends the `Node` and the `Parts` (volumes and folders) of one of
 * its restores. Without `Parts`, the route makes the plan itself. `Overwrite` is the consent to
 * delete the old data if the disk has no room to keep it.
 */
const RestoreBody = obj({
  Node: opt(str),
  Snapshot: opt(str),
  Parts: opt(list(RestorePart)),
  Overwrite: opt(bool),
});

/** `ID` is the job's id. The other fields are set if the route has made the plan itself. */
type Started = { ID: string; Snapshot?: Snapshot; Restore?: RestorePlan["restores"][number] };

/** Looks up a node that a person has named. Without a name, returns an empty object. */
export async function nodeIdOf(
  backend: Backend,
  reference: string | undefined,
): Promise<{ nodeId?: string }> {
  if (reference === undefined) return {};
  return { nodeId: (await backend.read((view) => lookUp(view, "node", reference).ID)).value };
}

/** Routes that plan and start restores. */
export const restoreRoutes: readonly Route[] = [
  route("GET /fleet/repository/restore-plan", "Plan restores", {
    dashboard: "operator",
    query: { volumes: plainText, node: plainText, snapshot: plainText },
    async serve(c, { backend, query }) {
      const { signal } = c.req.raw;
      const names = await resolveNames(backend, namesIn(query.volumes || "[]"), signal);
      const target = await nodeIdOf(backend, query.node || undefined);
      const request = { names, snapshotPrefix: query.snapshot ?? "", ...target };
      const plan = await planOf(backend, request, signal);
      const { restores, problems, undo, moveBack, putBack, finished = [] } = plan;
      // The nodes check that they have room for the data.
      const checked = await withRoom(backend, restores, signal);
      return c.json({
        Restores: checked.flatMap(({ restore, problems }) => problems.length > 0 ? [] : restore),
        Problems: [
          ...problems.map(({ message }) => message),
          ...checked.flatMap(({ problems }) => problems),
        ],
        ...(undo && { Undo: undo }),
        ...(moveBack && { MoveBack: moveBack }),
        ...(putBack && { PutBack: putBack }),
        ...(finished.length > 0 && { Finished: finished }),
      });
    },
  }),
  route("POST /fleet/volumes/:name/restore", "Restore a volume", {
    dashboard: "operator",
    body: [RestoreBody, "restore"],
    async serve(c, { backend, body: { Node, Snapshot: snapshotPrefix = "", Parts, Overwrite } }) {
      const { signal } = c.req.raw;
      // A plan has resolved its names already. `given` can be `NAME@TIME`; `name` has no time.
      const given = Parts
        ? c.req.param("name")
        : await resolveName(backend, c.req.param("name"), signal);
      const name = KEPT_ID.exec(given)?.[1] ?? given;
      const target = await nodeIdOf(backend, Node);
      const start = (
        name: string,
        nodeId: string,
        parts: readonly RestorePart[],
      ): Promise<string> =>
        startJob(backend, { name, nodeId, parts, overwrite: Overwrite }, signal);
      if (Parts) {
        // The client starts one restore of a plan that it has fetched before.
        if (target.nodeId === undefined) throw new FleetError("invalid", "Parts: name a Node, too");
        const started: Started = { ID: await start(name, target.nodeId, Parts) };
        return c.json(started, 201);
      }
      // Without `Parts`, the route makes a plan, and starts its first restore.
      const plan = await planOf(backend, { names: [given], snapshotPrefix, ...target }, signal);
      const [restore] = plan.restores;
      if (!restore) throw plan.problems[0];
      // The plan has today's path of a folder that has moved.
      const part = restore.Parts.find(({ Name, SavedAs }) => Name === name || SavedAs === name);
      const { Name = name, Snapshot: snapshotId } = part ?? {};
      // One snapshot of several volumes is listed once for each. Set-aside data has no snapshot.
      const found = plan.snapshots.find(({ ID, Volume }) => ID === snapshotId && Volume === Name);
      const ID = await start(Name, restore.NodeID, restore.Parts);
      return c.json({ ID, ...(found ? { Snapshot: found } : {}), Restore: restore }, 201);
    },
  }),
];

/** Stores the job, and returns its id. */
async function startJob(
  backend: Backend,
  job: {
    name: string;
    nodeId: string;
    parts: readonly RestorePart[];
    overwrite: boolean | undefined;
  },
  signal: AbortSignal,
): Promise<string> {
  const { name, nodeId, parts, overwrite } = job;
  const args = {
    name,
    kind: "restore",
    nodeId,
    parts,
    ...(overwrite && { overwrite: true }),
  } as const;
  return (await backend.call("volume.start-job", args, signal)).id;
}

function namesIn(text: string): readonly string[] {
  try {
    return decode(list(str), JSON.parse(text), "volumes");
  } catch {
    throw new FleetError("invalid", "volumes: expected a JSON list of names");
  }
}

/** The name by which tasks know the data. The id of set-aside data stays as it is. */
const resolveName = async (
  backend: Backend,
  name: string,
  signal: AbortSignal,
): Promise<string> => KEPT_ID.test(name) ? name : await dataNameOf(backend, name, signal);

/** Resolves each name, and drops the duplicates. */
async function resolveNames(
  backend: Backend,
  given: readonly string[],
  signal: AbortSignal,
): Promise<string[]> {
  const names = new Set<string>();
  for (const name of given) names.add(await resolveName(backend, name, signal));
  return [...names];
}
