/**
 * Reads from the stored compose files which data a stack mounts. The cluster's records name only
 * the services that have started on the data, and a stack that is down has no services to ask.
 */
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { kindOf } from "@/src/base/errors.ts";
import { defined } from "@/src/base/records.ts";
import { sealStack } from "@/src/core/stack/seal/seal.ts";
import { type DesiredStack, desiredStack } from "@/src/core/stack/convert/desired.ts";
import { mountsOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import { NO_NEEDS } from "@/src/core/stack/load/unread_files.ts";
import type { View } from "@/src/model/view.ts";
import type { Version } from "../records/model/stack.ts";
import { IN_PROCESS } from "../request/compose_reader.handlers.ts";
import { versionsInUse } from "../versions/model/stack_lookups.ts";
import { cloneOf } from "@/src/model/stacks/clone.ts";

/** The services and volumes that the stored files of a version describe. */
export async function desiredByVersion(
  { own, reader = IN_PROCESS }: RouteParts,
  { Stack, File, Project, Overrides, Folder }: Version,
): Promise<Pick<DesiredStack, "services" | "externalVolumes">> {
  const source = { File, ...defined({ Project, Overrides, Folder }) };
  // `NO_NEEDS` says that no service starts, so a missing env file of a service is no error.
  const { file } = await reader.readProject(Stack, source, NO_NEEDS);
  const desired = desiredStack(Stack, file);
  const { value: services } = await own.read((view) => {
    // A clone's file names the original's data.
    const clone = cloneOf(view, Stack);
    if (!clone) return desired.services;
    return sealStack(view, clone, { services: desired.services, networks: [] }).services;
  });
  return { services, externalVolumes: desired.externalVolumes };
}

/**
 * Maps each volume and folder to a stack that mounts it at its next `fleet up`. Only stacks that
 * are down, wholly or in part, are read, and `except` is left out.
 */
export async function dataOfDownStacks(
  parts: RouteParts,
  except: string,
  signal: AbortSignal,
): Promise<Map<string, string>> {
  const { value: versions } = await parts.own.read((view) => downVersions(view, except), signal);
  const stackByData = new Map<string, string>();
  for (const version of versions) {
    signal.throwIfAborted();
    const desired = await desiredByVersion(parts, version).catch((error) => {
      // A file that this release refuses must not block the removal of every other stack.
      if (kindOf(error) !== "invalid") throw error;
    });
    for (const { Source } of desired?.services.flatMap(mountsOf) ?? []) {
      if (Source) stackByData.set(Source, version.Stack);
    }
  }
  return stackByData;
}

function downVersions(view: View, except: string): Version[] {
  return versionsInUse(view)
    .filter((version) => version.Stack !== except && !hasAllServices(view, version));
}

function hasAllServices(view: View, { Parts, Skipped = [] }: Version): boolean {
  if (!Parts) return false;
  const names = [...Parts.Services.map(({ Name }) => Name), ...Skipped];
  return names.every((name) => view.byName("service", name));
}
