/** In a project's folder, the everyday verbs take the names that its compose file gives services. */
import type { ApiService } from "@/src/client/api_types.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { stackService } from "@/src/model/stacks/compose_labels.ts";
import type { VerbContext } from "../verb.ts";

/**
 * The cluster's name for a service of this folder's project. Any other name comes back as it is. So
 * does the very name of a service, with a notice if the project has a service of that name too.
 */
export async function fullName(
  context: VerbContext,
  services: readonly ApiService[],
  name: string,
): Promise<string> {
  const stacks = services.flatMap(({ Spec: { Name, Labels } }) => {
    const stack = Labels?.[STACK_LABEL];
    return stack !== undefined && Name === stackService(stack, name) ? stack : [];
  });
  if (stacks.length === 0) return name;
  const { nameOfProject } = await import("../project/project_name.ts");
  const project = await nameOfProject({ ...context, warn: () => {} }, {}).catch(() => undefined);
  if (project === undefined || !stacks.includes(project)) return name;
  const own = stackService(project, name);
  if (!services.some(({ Spec }) => Spec.Name === name)) return own;
  context.warn(`${name} means the service of that very name; this folder's ${name} is ${own}`);
  return name;
}
