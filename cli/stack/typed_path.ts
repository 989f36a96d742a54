/** Completes the app and the path that a person has typed in a project's folder. */
import { absolutePath } from "@/src/core/stack/paths.ts";
import { projectName } from "@/src/core/stack/load/project_name.ts";
import { findCompose } from "@/src/features/stacks/read/client/find_compose.ts";
import { isInside } from "@/src/model/data/task_data.ts";
import { composeFlags } from "../project/project_flags.ts";
import type { VerbContext } from "../verb.ts";

/** The top of a backup, an absolute path, or one with a prefix such as `web:/`. */
const NOT_RELATIVE = /^($|[/~]|[\w.-]+:\/)/;

/**
 * The path from the project's folder: `./data/a.pdf` for `a.pdf`, typed in `data`. Undefined unless
 * the path is relative, and the command runs in a subfolder of this stack's project.
 */
export async function pathFromProject(
  context: VerbContext,
  stack: string,
  typed: string,
): Promise<string | undefined> {
  if (NOT_RELATIVE.test(typed)) return undefined;
  // The command needs no project, so a missing or broken one is no error.
  const project = await projectAround(context).catch(() => undefined);
  const here = context.env.cwd();
  if (project?.name !== stack || !isInside(here, project.folder)) return undefined;
  const path = `.${here.slice(project.folder.length)}/${typed}`;
  const absolute = absolutePath(path, project);
  return isInside(absolute, project.folder) ? `.${absolute.slice(project.folder.length)}` : path;
}

/** The stack of the project in whose folder, or subfolder, the command runs. */
export async function stackHere(context: VerbContext): Promise<string | undefined> {
  return (await projectAround(context).catch(() => undefined))?.name;
}

async function projectAround(context: VerbContext) {
  const silent = { ...context, warn: () => {} };
  const { texts, folder, home, lookup } = await findCompose(silent, composeFlags({}));
  return { name: projectName(texts, folder, lookup), folder, home };
}
