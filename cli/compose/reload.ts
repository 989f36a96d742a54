import { copiedPaths } from "../service/copied_paths.ts";
import type { VerbContext } from "../verb.ts";
import type { Project } from "./project.ts";

/** A program that reloads its copy of an edited file reports success, and keeps its old settings. */
export async function warnOfCopies(context: VerbContext, { services }: Project): Promise<void> {
  for (const { key, service } of services) {
    const paths = (await copiedPaths(context, service)).mounts.join(", ");
    if (paths === "") continue;
    context.warn(
      `${key} has a copy of ${paths}: edits arrive only with "fleet compose restart ${key}"`,
    );
  }
}
