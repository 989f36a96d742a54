/** The routes that let a volume start empty, and remove its data. */
import { choosePlace } from "./core/volume_records.ts";
import { dataTitle, isFolder } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { lookUp } from "@/src/api/routes/lookup.ts";
import { looseBoolean, plainText } from "@/src/api/routes/query.ts";
import { dataNameOf } from "./handlers/data_name.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { nodeLink } from "@/src/api/node_answer.ts";
import { FleetError } from "@/src/base/errors.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { DATA_CALLS } from "../jobs/data_calls.model.ts";
import { servicesWith } from "./core/volume_users.ts";

export const removalRoutes: readonly Route[] = [
  route("POST /fleet/volumes/:name/reset", "Let a volume start empty", {
    dashboard: "operator",
    async serve(c, { backend }) {
      const name = await dataNameOf(backend, c.req.param("name"), c.req.raw.signal);
      await backend.call("volume.reset", { name }, c.req.raw.signal);
      return c.body(null, 204);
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
