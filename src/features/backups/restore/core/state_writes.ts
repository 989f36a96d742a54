/**
 * Makes a stack run again what its backup has saved. {@link fileWrites} brings back its networks
 * and its "files", which are secrets and configs. {@link specsToCreate} then gives its services.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { referencesOf, withIds } from "@/src/core/stack/plan/references.ts";
import { type FileKind, wasReplaced } from "@/src/model/files/file_versions.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import type { StackState } from "../../records/model/stack_backup.ts";
import { stackOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { savedNetwork } from "@/src/model/networks/shared_networks.ts";
import { networksToCreate } from "../../save/core/saved_networks.ts";

type Method =
  | `${"service" | "network" | FileKind}.create`
  | `${FileKind}.rotate`
  | "service.remove";

/** A call of one of these control methods, with its arguments. */
export type Write = { [M in Method]: { method: M; args: ControlArgs<M> } }[Method];

/**
 * The writes that give the stack the networks, secrets and configs of a saved state. Each fits in
 * one entry of the log.
 * @throws FleetError conflict
 */
export function fileWrites(view: View, stack: string, { Networks, Files }: StackState): Write[] {
  const networkWrites = networksToCreate(view, stack, Networks)
    .map((spec): Write => ({ method: "network.create", args: { spec } }));
  return [...networkWrites, ...Files.flatMap((file) => fileWrite(view, stack, file) ?? [])];
}

/** Whether a person has replaced the saved value of this secret, as after a leak. */
export function isReplaced(view: View, { Kind, Name, Spec }: StackState["Files"][number]): boolean {
  const present = Kind === "secret" && view.byName("secret", Name);
  if (!present || Spec?.Data === undefined || Spec.Data === present.Spec.Data) return false;
  return wasReplaced(present, Spec.Data);
}

/**
 * The write that creates a secret or config, or rotates it to its saved value. Undefined if it is
 * external, has that value already, or a person has replaced that value.
 */
function fileWrite(
  view: View,
  stack: string,
  saved: StackState["Files"][number],
): Write | undefined {
  const { Kind, Name, Spec: spec } = saved;
  if (!spec) return undefined;
  const present = view.byName(Kind, Name);
  if (!present) return { method: `${Kind}.create`, args: { spec } };
  if (stackOf(present) !== stack) {
    throw new FleetError(
      "conflict",
      `the ${Kind} ${Name} no longer belongs to the stack ${stack}: remove it first`,
    );
  }
  if (spec.Data === undefined || spec.Data === present.Spec.Data) return undefined;
  if (isReplaced(view, saved)) return undefined;
  // A rotation gives all services the new value, except those in `except`.
  const args = { id: present.ID, version: present.Version.Index, data: spec.Data, except: [] };
  return { method: `${Kind}.rotate`, args };
}

/**
 * The saved specs, with the ids that networks, secrets and configs have after {@link fileWrites}.
 * @throws FleetError not-found
 */
export function specsToCreate(view: View, { Services }: StackState): ServiceSpec[] {
  const nameAndId = (kind: FileKind | "network", name: string): [string, string] => {
    const found = kind === "network" ? savedNetwork(view, name) : view.byName(kind, name);
    if (found) return [name, found.ID];
    throw new FleetError(
      "not-found",
      `the backup's services need the external ${kind} ${name}, which does not exist: create it first`,
    );
  };
  return Services.map((spec) => {
    const uses = referencesOf(spec);
    return withIds(spec, {
      networks: Object.fromEntries(uses.networks.map((name) => nameAndId("network", name))),
      secrets: Object.fromEntries(uses.secrets.map((name) => nameAndId("secret", name))),
      configs: Object.fromEntries(uses.configs.map((name) => nameAndId("config", name))),
    });
  });
}
