/**
 * The routes under /fleet/volumes, which list, move, reset and remove the volumes of all nodes.
 * Each route first translates the given name into the name by which tasks know the data. A volume's
 * record has one "place" for each node with data.
 */
import { nodeLink } from "@/src/api/node_answer.ts";
import { FleetError } from "@/src/base/errors.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { choosePlace } from "../../inventory/core/volume_records.ts";
import { companions } from "@/src/core/data/failover/companions.ts";
import { copiedSetOf, sourcesOf } from "@/src/core/data/failover/copied_sets.ts";
import { failoverNote, mayStillRun } from "@/src/core/data/failover/lease_notes.ts";
import { hasCurrentLease } from "@/src/core/data/failover/lease_terms.ts";
import { listVolumes, servicesWith } from "../core/volume_list.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { dataTitle, isFolder } from "@/src/model/data/task_data.ts";
import { bool, int, obj, opt, str } from "@/src/model/json.ts";
import type { View } from "@/src/model/view.ts";
import { MOVED_KEPT_MS, type Volume } from "@/src/model/data/volume.ts";
import { DATA_CALLS } from "../../jobs/model/data_calls.ts";
import { lookUp } from "@/src/api/routes/lookup.ts";
import { looseBoolean, plainText } from "@/src/api/routes/query.ts";
import { dataNameOf, foundVolume } from "../../inventory/routes/data_name.ts";
import { ensureReported } from "../../inventory/routes/refresh_records.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { inLevel3Form } from "@/src/core/data/jobs/reservation.ts";
import { projectData, projectOfData } from "@/src/core/data/location/project_data.ts";
import { measuredVolumes } from "./measured_volumes.ts";
import { useCopy } from "../../standby/routes/use_copy.ts";

const MoveBody = obj({ From: opt(str), To: opt(str), ForDrain: opt(bool) });
const UpdateBody = obj({ Copies: opt(int), EveryMs: opt(int), TakeOverMs: opt(int) });

export const volumeRoutes: readonly Route[] = [
  route("GET /fleet/volumes", "List the volumes of all nodes", {
    right: "see",
    sight: "view",
    dashboard: "read-only",
    query: { brief: looseBoolean, drain: plainText },
    async serve(c, { backend, query, person }) {
      const onlyRecorded = person?.hideOthers ?? false;
      return c.json(await measuredVolumes(backend, { ...query, onlyRecorded }, c.req.raw.signal));
    },
  }),
  /**
   * Returns the volume from the managers' store. The nodes are queried only if the store does not
   * know the volume. This keeps the route cheap, because clients poll it during a move.
   */
  route("GET /fleet/volumes/:name", "Show a volume", {
    right: "see",
    sight: "view",
    dashboard: "operator",
    async serve(c, { backend, own, person }) {
      // `own` is the unrestricted backend. Recording the nodes' answers is no change by the person.
      const name = await dataNameOf(own, c.req.param("name"), c.req.raw.signal);
      if (!person?.hideOthers) await ensureReported(own, name, c.req.raw.signal);
      const { value } = await backend.read(
        (view, nowMs) => volumeDetails(view, name, nowMs),
        c.req.raw.signal,
      );
      return c.json(value);
    },
  }),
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
  route("POST /fleet/volumes/:name/reset", "Let a volume start empty", {
    dashboard: "operator",
    async serve(c, { backend }) {
      const name = await dataNameOf(backend, c.req.param("name"), c.req.raw.signal);
      await backend.call("volume.reset", { name }, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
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
  route("DELETE /fleet/volumes/:name", "Remove a volume", {
    dashboard: "operator",
    query: { node: plainText, force: looseBoolean },
    async serve(c, { backend, query }) {
      const { signal } = c.req.raw;
      // A name with recorded data is not translated. For a volume with `o=bind`, the person means
      // the engine's volume, which can be removed, and not its folder, which is never deleted.
      const hasData = (volume: Volume) => volume.Places.length > 0;
      const name = await dataNameOf(backend, c.req.param("name"), signal, hasData);
      const { value: removal } = await backend.read((view) => planRemoval(view, name, query.node));
      const { nodeId, deletesData, services } = removal;
      if (services.length > 0 && !query.force) {
        const owners = services.join(", ");
        throw new FleetError(
          "conflict",
          `${dataTitle(name)} belongs to ${owners}: remove the service first, or use --force`,
        );
      }
      if (nodeId === undefined) {
        throw new FleetError("not-found", `no data of ${dataTitle(name)} is known: name its node`);
      }
      if (deletesData) {
        await callNode(nodeLink(backend), nodeId, DATA_CALLS["volume-remove"], { name }, {
          signal,
        });
      }
      await backend.call("volume.forget", { name, nodeId }, signal);
      return c.body(null, 204);
    },
  }),
];

/** The volume's record, with its rows in the list of volumes, its services and its failovers. */
function volumeDetails(view: View, name: string, nowMs: number) {
  const volume = foundVolume(view, name);
  const { Reserved, ...record } = volume;
  return {
    ...record,
    // Clients know a stack's reservation of the volume only in the form of a job.
    ...(Reserved && { Job: inLevel3Form(Reserved) }),
    Name: name,
    Data: listVolumes(view, nowMs).filter((row) => row.Name === name),
    Services: servicesWith(view, name),
    With: companionsOf(view, volume),
    ...failoverNotes(view, volume, nowMs),
  };
}

interface Removal {
  /** Undefined if the store knows no data, and the request names no node. */
  readonly nodeId: string | undefined;
  /** False if only the record goes. */
  readonly deletesData: boolean;
  /** The services that mount the data. */
  readonly services: readonly string[];
}

/** @throws FleetError not-found; invalid if several nodes have data and the request names none */
function planRemoval(view: View, name: string, givenNode: string | undefined): Removal {
  const volume = view.get("volume", name);
  const givenId = givenNode ? idOfNode(view, volume, givenNode) : undefined;
  const place = volume?.Places.length ? choosePlace(view, volume, givenId, "--node") : undefined;
  const nodeId = place?.NodeID ?? givenId;
  // A person's folder is never deleted, and data that is missing or on a removed node cannot be.
  const deletesData = !isFolder(name) && !place?.GoneAt && !!view.get("node", nodeId ?? "");
  return { nodeId, deletesData, services: servicesWith(view, name) };
}

/** Also finds a removed node, whose name only the volume's record still has. */
function idOfNode(view: View, volume: Volume | undefined, reference: string): string {
  const onRemovedNode = volume?.Places.find(({ NodeName }) => NodeName === reference);
  return onRemovedNode?.NodeID ?? lookUp(view, "node", reference).ID;
}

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

/** The other volumes and folders that are moved and copied together with this one. */
function companionsOf(view: View, volume: Volume): string[] {
  const names = sourcesOf(volume).flatMap((id) => companions(view, volume.ID, id));
  return [...new Set(names)].filter((name) => name !== volume.ID).sort();
}

/**
 * What people must know about a failover to a standby copy. `LeasedOn` names the nodes that have a
 * lease, so they stop their tasks by themselves if they are cut off. `MayStillRun` warns of nodes
 * that are down, but may still write.
 */
function failoverNotes(view: View, volume: Volume, nowMs: number) {
  const sets = sourcesOf(volume).flatMap((id) => copiedSetOf(view, volume.ID, id) ?? []);
  const TakeOverNotes = sets.flatMap((set) => failoverNote(view, set, nowMs) ?? []);
  const MayStillRun = sets.flatMap((set) => mayStillRun(view, set, nowMs) ?? []);
  const LeasedOn = sets.filter((set) => hasCurrentLease(view, set, nowMs))
    .map(({ from }) => nameOfNode(view, from));
  return {
    ...(LeasedOn.length > 0 ? { LeasedOn } : {}),
    ...(TakeOverNotes.length > 0 ? { TakeOverNotes } : {}),
    ...(MayStillRun.length > 0 ? { MayStillRun } : {}),
  };
}
