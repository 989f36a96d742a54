import type { ApiService, ApiTask } from "@/src/client/api_types.ts";
import { copyIds } from "@/src/model/project_files/originals.ts";
import { packedMounts } from "@/src/model/project_files/packed_files.ts";
import type { VerbContext } from "../verb.ts";

/** The paths at which a service's newest container has copies, and those of them that are mounts. */
export async function copiedPaths(
  { client }: VerbContext,
  { ID, Spec }: ApiService,
): Promise<{ all: string[]; mounts: string[] }> {
  const container = Spec.TaskTemplate?.ContainerSpec;
  const paths = [...copyIds(container).keys()];
  const query = { filters: JSON.stringify({ service: [ID] }) };
  const tasks = paths.length > 0 ? await client.get<ApiTask[]>("/tasks", { query }) : [];
  const [newest] = tasks.sort((a, b) => a.CreatedAt < b.CreatedAt ? 1 : -1);
  const all = paths.filter((path) => !newest?.InPlace?.includes(path));
  return { all, mounts: [...packedMounts(container).keys()].filter((path) => all.includes(path)) };
}
