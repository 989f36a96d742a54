/** Begins the operation that a request asks for. */
import { lookUp } from "@/src/api/routes/lookup.ts";
import type { RouteParts } from "@/src/api/routes/parts.ts";
import type { View } from "@/src/model/view.ts";
import type { Operation } from "./operation.model.ts";
import { refusePaused } from "./paused.calls.ts";
import { readAs } from "../request/read_as.handlers.ts";
import type { Request } from "./core/grace_period.ts";
import { seenBy } from "@/src/api/sight/narrowed_view.ts";
import { planOperation, type Requester } from "./core/plan_operation.ts";
import { nodeLink } from "@/src/api/node_answer.ts";
import { checkCanPublishAgain } from "@/src/model/nodes/engine_chains.ts";

/**
 * Begins an operation, and returns its record for the client to follow.
 * @throws FleetError not-found, invalid, forbidden, unavailable: all before the first change
 */
export async function operate(
  parts: RouteParts,
  request: Request,
  signal: AbortSignal,
): Promise<Operation> {
  const operation = await readAs(
    parts,
    (view) => planOperation(view, requesterOf(parts), withFullIds(view, parts, request)),
    signal,
  );
  if (request.Kind === "start") {
    await refusePaused(nodeLink(parts.own), operation.Services.map(({ ID }) => ID), signal);
  }
  if (request.Kind === "restart") {
    // A service with `NodeID` starts on that node instead.
    const staying = operation.Services.filter(({ NodeID }) => NodeID === undefined);
    await checkCanPublishAgain(nodeLink(parts.own), staying.map(({ ID }) => ID), signal);
  }
  // This call is not audited, because the audit log gets the change of each service.
  return await parts.unaudited.call("stack.operate", operation, signal);
}

export function requesterOf({ person, actor, own }: RouteParts): Requester {
  return { person, actor, nodeId: own.localState().nodeId };
}

/** Looks up the request's services among those that the person sees. @throws FleetError */
function withFullIds(view: View, { person }: RouteParts, request: Request): Request {
  const seen = seenBy(view, person);
  const Services = request.Services.map((entry) => (
    { ...entry, ID: lookUp(seen, "service", entry.ID).ID }
  ));
  return { ...request, Services };
}
