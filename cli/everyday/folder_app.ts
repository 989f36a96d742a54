import { FleetError, messageOf } from "@/src/base/errors.ts";
import type { VerbContext } from "../verb.ts";

/**
 * The app of this folder's compose file, for a command that was given no name.
 * @param wayOut what to type instead, such as "name an app"
 * @throws FleetError invalid
 */
export async function folderApp(context: VerbContext, wayOut: string): Promise<string> {
  const { nameOfProject } = await import("../project/project_name.ts");
  return await nameOfProject(context, {}).catch((error) => {
    throw new FleetError(
      "invalid",
      `${wayOut}, because this folder's project cannot be read (${messageOf(error)})`,
    );
  });
}
