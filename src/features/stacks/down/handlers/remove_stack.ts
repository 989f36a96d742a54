/**
 * The manager's side of `fleet stack rm`. Unlike `fleet down`, it also removes the stack's secrets,
 * configs and history, but the data stays.
 */
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { FleetError, kindOf, messageOf } from "@/src/base/errors.ts";
import { withOneOffs } from "../../records/core/stack_services.ts";
import { dependencyGroups } from "@/src/model/services/dependencies.ts";
import { takeDown, untilStopped } from "./take_down.ts";
import { idsInStack } from "../plan_down.core.ts";

/** Services are removed first, because they use the other objects. */
const KINDS = ["service", "secret", "config", "network"] as const;

/**
 * Removes all services, secrets, configs and networks of a stack, and its history.
 * @throws FleetError not-found; conflict if some objects stay, for example because services outside
 * the stack use them. All others are removed even then.
 */
export async function removeStack(parts: RouteParts, name: string, signal: AbortSignal) {
  const { backend } = parts;
  const { value: found } = await backend.read(
    (view) =>
      KINDS.flatMap((kind) => idsInStack(view, kind, name).sort().map((id) => ({ kind, id }))),
    signal,
  );
  if (found.length === 0) throw new FleetError("not-found", `nothing found in stack: ${name}`);
  const { value: services } = await backend.read((view) => withOneOffs(view, name), signal);
  if (dependencyGroups(services).length > 1) {
    // This stops the services in order. Its errors can be ignored, because the removals below meet
    // the same refusals and report them.
    await takeDown(parts, name, {}, signal)
      .then(({ Deployment }) => untilStopped(parts.own, name, Deployment, signal))
      .catch(() => signal.throwIfAborted());
  }
  const refusals: string[] = [];
  for (const { kind, id } of found) {
    await backend.call(`${kind}.remove`, { id }, signal).catch((error) => {
      if (kindOf(error) !== "not-found") refusals.push(messageOf(error));
    });
  }
  if (refusals.length > 0) {
    throw new FleetError("conflict", `some of ${name} stays: ${refusals.join("; ")}`);
  }
}
