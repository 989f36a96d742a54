/**
 * Reads the services as a stack's earlier compose files had them, to tell declared protection from
 * protection that was added by hand.
 */
import type { RouteParts } from "@/src/api/routes/parts.ts";
import type { ComposeReader } from "@/src/api/compose_reader.ts";
import { FleetError } from "@/src/base/errors.ts";
import { defined } from "@/src/base/records.ts";
import { desiredStack } from "@/src/core/stack/convert/desired.ts";
import { NO_NEEDS } from "@/src/core/stack/load/unread_files.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import { declaringVersions, deployedVersions } from "./core/declaring_versions.ts";
import { declaredBeforeRemoval, lastRoutes } from "./model/carryover.ts";
import { isProtected } from "./model/protection.ts";
import type { Version } from "../records/model/stack.ts";

export interface Reading {
  /** Reads the cluster's state. */
  readonly own: RouteParts["own"];
  readonly reader: ComposeReader;
  readonly signal: AbortSignal;
}

/** Which earlier files count. A stack can be deployed from several folders, with different files. */
export type WhichFiles =
  | { readonly from: "folder"; readonly path: string }
  | { readonly from: "any-folder" };

/** Where the cluster keeps what the earlier file said about one protected service. */
type Source =
  /** The last deployed version, and after a rollback also the version before it. */
  | { readonly kind: "versions"; readonly versions: readonly Version[] }
  /** `fleet stack rm` has removed the versions, and has kept only the service's labels. */
  | { readonly kind: "labels"; readonly specs: readonly ServiceSpec[] };

/**
 * The stack's protected services as their earlier files had them, and the unprotected services of
 * the same files. A service appears once for each such file. It is missing if its file can no longer
 * be parsed, and all its protection stays then.
 */
export async function earlierServices(
  { own, reader, signal }: Reading,
  stack: string,
  which: WhichFiles,
): Promise<readonly ServiceSpec[]> {
  const { value: sources } = await own.read((view) => findSources(view, stack, which), signal);
  const found = [...sources.values()].flatMap((source) =>
    source.kind === "labels" ? source.specs : []
  );
  for (const version of new Set([...sources.values()].flatMap(versionsOf))) {
    for (const service of await servicesIn(reader, stack, version)) {
      const source = sources.get(service.Name ?? "");
      const isUnprotected = !source;
      if (isUnprotected || versionsOf(source).includes(version)) found.push(service);
    }
  }
  return found;
}

const versionsOf = (source: Source): readonly Version[] =>
  source.kind === "versions" ? source.versions : [];

/** The source for each protected service of the stack, by the service's name. */
function findSources(view: View, stack: string, which: WhichFiles): Map<string, Source> {
  const sources = new Map<string, Source>();
  // `lastRoutes` also has the services that `fleet down` has removed.
  const protectedNames = [...lastRoutes(view, stack)]
    .filter(([, { spec }]) => isProtected(spec))
    .map(([name]) => name);
  if (protectedNames.length === 0) return sources;
  const history = deployedVersions(view, stack);
  const folder = which.from === "folder" ? which.path : undefined;
  for (const name of protectedNames) {
    const versions = declaringVersions(history, name, folder);
    if (versions.length > 0) sources.set(name, { kind: "versions", versions });
    else sources.set(name, { kind: "labels", specs: declaredBeforeRemoval(view, name, folder) });
  }
  return sources;
}

/** The services in a version's file. The list is empty if the file can no longer be parsed. */
async function servicesIn(
  reader: ComposeReader,
  stack: string,
  version: Version,
): Promise<readonly ServiceSpec[]> {
  const { File, Project, Overrides, Folder } = version;
  const source = { File, ...defined({ Project, Overrides, Folder }) };
  try {
    // With `NO_NEEDS`, no service is about to start, so a missing env file is no error.
    const { file } = await reader.readProject(stack, source, NO_NEEDS);
    return desiredStack(stack, file).services;
  } catch (error) {
    if (!(error instanceof FleetError)) throw error;
    return [];
  }
}
