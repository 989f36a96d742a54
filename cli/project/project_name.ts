import { projectName } from "@/src/core/stack/load/project_name.ts";
import { findCompose } from "@/src/features/stacks/read/client/find_compose.ts";
import type { VerbContext } from "../verb.ts";
import { composeFlags, type ProjectFlags } from "./project_flags.ts";

/** Reads only the name, so that a mistake in a service does not prevent its removal. */
export async function nameOfProject(context: VerbContext, flags: ProjectFlags): Promise<string> {
  const { texts, folder, lookup } = await findCompose(context, composeFlags(flags));
  return projectName(texts, folder, lookup);
}
