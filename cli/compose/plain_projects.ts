import { ApiError } from "@/src/client/client.ts";
import type { ComposeProjects } from "@/src/features/stacks/takeover/compose_projects.model.ts";
import type { VerbContext } from "../verb.ts";

/** The projects that Docker Compose still has on the nodes. Only administrators see them. */
export async function plainProjects({ client, warn }: VerbContext, all: boolean) {
  const { Projects, Silent } = await client.get<ComposeProjects>("/fleet/compose-projects")
    .catch((error): ComposeProjects => {
      if (!(error instanceof ApiError && [403, 404].includes(error.status))) throw error;
      return { Projects: [], Silent: [] };
    });
  if (Silent.length > 0) warn(`Projects of Docker Compose are unknown on: ${Silent.join(", ")}`);
  return Projects.filter(({ Runs }) => all || Runs)
    .map(({ Name, Status, ConfigFiles, Node, Command, Before }) => ({
      ...{ Name, Status, ConfigFiles: ConfigFiles.join(","), Node },
      Takeover: Before ? `${Command}  # ${Before}` : Command,
    }));
}
