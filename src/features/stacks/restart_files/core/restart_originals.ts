/**
 * Lets a service keep its originals through a restart that brings edited files. Each entry of
 * `Service.Originals` is valid for only one copy (`CopyID`), so a new copy needs a new entry.
 */
import { copyIds, isMountable, matchingOriginals } from "@/src/model/project_files/originals.ts";
import type { Originals } from "@/src/model/project_files/originals_schema.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { ServiceFiles } from "../../project_files/model/service_files.ts";

/**
 * The service's entries, with new ones for the edited files. Undefined if no original was edited.
 * @param afterRestart the copies that the restart is about to give the service
 */
export function withEditedCopies(
  service: Service,
  afterRestart: ServiceFiles,
): Originals | undefined {
  // The entries for the present copies stay, because the service has these until its restart.
  const originals = service.Originals;
  const mounted = matchingOriginals(originals, service.Spec.TaskTemplate?.ContainerSpec);
  const newIdByTarget = copyIds(afterRestart);
  const edited = mounted.filter((file) => newIdByTarget.get(file.Target) !== file.CopyID)
    .map((file) => ({ ...file, CopyID: newIdByTarget.get(file.Target)! }));
  if (!originals || edited.length === 0) return undefined;
  const withoutCopy = originals.Files.filter((file) => !isMountable(file));
  return { ...originals, Files: [...mounted, ...edited, ...withoutCopy] };
}
