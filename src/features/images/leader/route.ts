import { FleetError } from "@/src/base/errors.ts";
import { rolesOf } from "@/src/core/pki/route_roles.ts";
import type { RouteTable } from "@/src/model/calls/rpc.ts";
import type { LeaderImages } from "./leader_images.ts";

/** Registers the route on which the leader answers the nodes' requests about images. */
export function registerImageRoute(
  table: RouteTable,
  images: () => LeaderImages | undefined,
): void {
  table.streamRoute("images.ask", rolesOf("images.ask"), async (stream, context) => {
    const leader = images();
    if (!leader) throw new FleetError("unavailable", "this manager does not lead");
    await leader.serve(stream, context);
  });
}
