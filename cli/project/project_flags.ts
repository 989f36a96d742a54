import type { FlagsOf, FleetCommand } from "../fleet_command.ts";
import type { ComposeFlags } from "@/src/features/stacks/read/client/find_compose.ts";

/** The flags with which Docker Compose finds a project. */
export type ProjectFlags = FlagsOf<typeof addProjectFlags>;

export function addProjectFlags<F>(command: FleetCommand<F>) {
  return command
    .list(
      "-f, --file <path>",
      "Compose file, - for standard input; later files override earlier ones",
    )
    .value(
      "-p, --project-name <name>",
      "Name of the stack (default name: in the file, or the folder's name)",
    )
    .value("--project-directory <path>", "Base of relative paths (default the first file's folder)")
    .list("--env-file <path>", "File of variables for ${…} (default .env in the project's folder)")
    .list("--profile <name>", "Include the services of this profile");
}

/**
 * Tells the reader to find and read the project as Docker Compose does. With `services`, it needs
 * only their files, and those of their dependencies.
 */
export function composeFlags(
  { envFile, file, profile, projectDirectory, noDeps }: ProjectFlags & {
    readonly noDeps?: boolean;
  },
  services: readonly string[] = [],
): ComposeFlags {
  return {
    ...(envFile ? { envFile } : {}),
    ...(file ? { composeFile: file } : {}),
    ...(profile ? { profile } : {}),
    ...(services.length > 0 && { needs: { services, noDeps } }),
    // Only the verbs that start services run the providers.
    provide: () => Promise.resolve({}),
    rules: "compose",
    project: { directory: projectDirectory, services },
  };
}
