/** Takes a stack down, or removes it with its history. Neither touches a volume or a folder. */
import type { RouteParts } from "../../../api/routes/parts.ts";
import { FleetError, kindOf, messageOf } from "../../../base/errors.ts";
import { stackService } from "../../../model/compose_labels.ts";
import { servicesOf } from "../core/data_list.ts";
import { checkManagersDeploy } from "../core/methods.ts";
import { stackOf } from "../core/old_versions.ts";
import type { Write } from "../core/writes.ts";
import type { Deployment } from "../model/stack.ts";
import { readAs, together } from "./deploy.ts";
import { rehearse } from "./rehearsal.ts";

/** Services are removed first, because they use the other objects. */
const KINDS = ["service", "secret", "config", "network"] as const;

/**
 * Removes the services `keys`, or else all services and the networks. The history stays.
 * @throws FleetError not-found, forbidden
 */
export async function takeDown(
  parts: RouteParts,
  name: string,
  keys: readonly string[],
  signal: AbortSignal,
): Promise<Deployment | undefined> {
  const args = await readAs(parts, (view) => {
    checkManagersDeploy(view);
    const all = servicesOf(view, name);
    const chosen = keys.length === 0 ? all : keys.map((key) => {
      const found = all.find(({ Spec }) => Spec.Name === stackService(name, key));
      if (found) return found;
      throw new FleetError(
        "not-found",
        `stack ${name} has no service ${key}: see "fleet stack services ${name}"`,
      );
    });
    const services = [...new Set(chosen.map(({ ID }) => ID))];
    const networks = [...view.all("network")]
      .filter((one) => keys.length === 0 && stackOf(one) === name).map(({ ID }) => ID);
    const { forbidden } = rehearse(view, [
      ...services.map((id): Write => ({ method: "service.remove", args: { id } })),
      ...networks.map((id): Write => ({ method: "network.remove", args: { id } })),
    ], parts.person);
    if (forbidden.length > 0) throw together(forbidden);
    return { name, services, networks };
  }, signal);
  if (args.services.length + args.networks.length === 0) return undefined;
  return (await parts.own.call("stack.down", args, signal)).deployment;
}

/**
 * Removes all services, secrets, configs and networks of a stack, and its history.
 * @throws FleetError not-found; conflict if some objects stay, for example because services outside
 * the stack use them. All others are removed even then.
 */
export async function removeStack(parts: RouteParts, name: string, signal: AbortSignal) {
  const { backend } = parts;
  const { value: found } = await backend.read(
    (view) =>
      KINDS.flatMap((kind) =>
        [...view.all(kind)].filter((one) => stackOf(one) === name).map(({ ID }) =>
          [kind, ID] as const
        ).sort()
      ),
    signal,
  );
  if (found.length === 0) throw new FleetError("not-found", `nothing found in stack: ${name}`);
  const refusals: string[] = [];
  for (const [kind, id] of found) {
    await backend.call(`${kind}.remove`, { id }, signal).catch((error) => {
      if (kindOf(error) !== "not-found") refusals.push(messageOf(error));
    });
  }
  if (refusals.length > 0) {
    throw new FleetError("conflict", `some of ${name} stays: ${refusals.join("; ")}`);
  }
}
