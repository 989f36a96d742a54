import { packedMounts } from "../../src/model/packed_files.ts";
import type { VerbContext } from "../verb.ts";
import type { Project } from "./project.ts";

/** A program that reloads its copy of an edited file reports success, and keeps its old settings. */
export function warnOfCopies({ warn }: VerbContext, { services }: Project): void {
  for (const { key, service } of services) {
    const paths = [...packedMounts(service.Spec.TaskTemplate?.ContainerSpec).keys()].join(", ");
    if (paths === "") continue;
    warn(`${key} has a copy of ${paths}: edits arrive only with "fleet compose restart ${key}"`);
  }
}
