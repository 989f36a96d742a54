import { FleetError } from "../../base/errors.ts";
import { checkFileObjectName, isInStack } from "../../model/names.ts";
import type { Secret, SecretSpec } from "../../model/files/secret.ts";
import type { Config, ConfigSpec } from "../../model/files/config.ts";
import type { View } from "../../model/view.ts";
import type { ControlContext } from "./context.ts";
import { find, findVersion } from "./lookup.ts";
import { controlFeatures } from "./feature.ts";
import { fileIds } from "../../model/files/file_versions.ts";
import { editIds } from "../../model/project_files/stored_edits.ts";
import { checkStackNotHeld } from "../../model/stacks/stack_hold.ts";

/** SwarmKit's limits: a secret must be smaller than 500 KiB, a config smaller than 1,000 KiB. */
const MAX_BYTES = { secret: 500 * 1024, config: 1000 * 1024 } as const;
type Kind = keyof typeof MAX_BYTES;

export function createFileObject(
  { tx, newId }: ControlContext,
  kind: Kind,
  spec: SecretSpec | ConfigSpec,
): { id: string } {
  checkFileObjectName(kind, spec.Name, spec.Labels);
  const driver = kind === "secret" ? (spec as SecretSpec).Driver : undefined;
  if (driver) {
    if (!driver.Name) throw new FleetError("invalid", "secret driver must have a name");
    // fleet runs no plugins, so answer with Docker's error for a plugin that is not installed.
    throw new FleetError("internal", `plugin "${driver.Name}" not found`);
  } else checkData(kind, spec.Data, spec.Labels);
  const templating = spec.Templating?.Name;
  if (templating && templating !== "golang") {
    throw new FleetError("invalid", `unsupported template driver "${templating}"; use golang`);
  }
  if (tx.byName(kind, spec.Name!)) {
    throw new FleetError("conflict", `${kind} ${spec.Name} already exists`);
  }
  const id = newId();
  tx.create(kind, { ID: id, Spec: { ...spec, Labels: spec.Labels ?? {} } });
  return { id };
}

/** Unlike SwarmKit, Docker Compose mounts an empty file. @throws FleetError invalid */
export function checkData(
  kind: Kind,
  given: string | undefined,
  labels?: SecretSpec["Labels"],
): void {
  if (given === "" && isInStack(labels)) return;
  const data = given ?? "";
  const bytes = Math.floor(data.length * 3 / 4) -
    (data.endsWith("==") ? 2 : data.endsWith("=") ? 1 : 0);
  if (bytes < MAX_BYTES[kind] && !isBase64(data)) {
    throw new FleetError("invalid", `${kind} data must be base64`);
  }
  if (bytes < 1 || bytes >= MAX_BYTES[kind]) {
    throw new FleetError(
      "invalid",
      `${kind} data must be larger than 0 and less than ${MAX_BYTES[kind]} bytes`,
    );
  }
}

/** The pattern also admits odd padding, but would stall a manager for a stack of large secrets. */
function isBase64(data: string): boolean {
  try {
    if (Uint8Array.fromBase64(data).toBase64() === data) return true;
  } catch {
    // The pattern decides.
  }
  return /^[A-Za-z0-9+/]*={0,2}$/.test(data);
}

/**
 * Only labels can be updated. If the data could change, tasks of one service could run with
 * different versions of the data.
 */
export function updateFileObject(
  { tx }: ControlContext,
  kind: Kind,
  args: { id: string; version: number; spec: SecretSpec | ConfigSpec },
): null {
  const object = findVersion(tx, kind, args.id, args.version) as Secret | Config;
  const { spec } = args;
  const same = (spec.Name ?? "") === (object.Spec.Name ?? "") &&
    (spec.Data === undefined || spec.Data === object.Spec.Data);
  if (!same) throw new FleetError("invalid", "only updates to Labels are allowed");
  tx.update(kind, { ...object, Spec: { ...object.Spec, Labels: spec.Labels ?? {} } });
  return null;
}

export function removeFileObject({ tx }: ControlContext, kind: Kind, id: string): null {
  const object = find(tx, kind, id);
  checkStackNotHeld(tx, object.Spec);
  const users = usersOf(tx, kind, id);
  if (users.length > 0) {
    const noun = users.length === 1 ? "service" : "services";
    throw new FleetError(
      "invalid",
      `${kind} '${object.Spec.Name}' is in use by the following ${noun}: ${users.join(", ")}`,
    );
  }
  const config = kind === "config" && tx.get(kind, id);
  tx.remove(kind, id);
  if (config) { for (const one of controlFeatures(tx)) one.afterConfigRemoval?.(tx, config); }
  return null;
}

/** Names of the services that reference a secret or config, sorted. */
function usersOf(view: View, kind: Kind, id: string): string[] {
  return [...view.all("service")]
    .filter(({ Spec, StoredEdits }) =>
      [...fileIds(Spec.TaskTemplate?.ContainerSpec, kind), ...editIds(StoredEdits)].includes(id)
    )
    .map(({ ID, Spec }) => Spec.Name ?? ID).sort();
}
