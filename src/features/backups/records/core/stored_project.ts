/** What the cluster knows of a project's folder. A restore makes the folder's files from this. */
import { asWritten } from "@/src/core/stack/load/pasted.ts";
import { absolutePath } from "@/src/core/stack/paths.ts";
import type { StackFile } from "@/src/core/stack/stack_file.ts";
import { cleanPath } from "@/src/model/data/task_data.ts";
import type { Version } from "@/src/features/stacks/records/model/stack.ts";
import type { StackState } from "../model/stack_backup.ts";
import type { Clone } from "@/src/model/stacks/clone.ts";

/** A stack that was deployed from a folder. */
export interface Project {
  readonly stack: string;
  /** The services, secrets and configs that the stack ran. */
  readonly state: StackState;
  /** The deployment that they came from, with its files. */
  readonly version: Version;
  /** Where the deployment has read its files. */
  readonly Folder: NonNullable<Version["Folder"]>;
  /** The version's compose file, as a deployment reads it. */
  readonly file: StackFile;
  /** The name of the folder that gets the files, if that is not the former one. */
  readonly folderName?: string | undefined;
  /** Set if the stack is a clone, whose secrets and configs have other names than in its file. */
  readonly clone?: Clone | undefined;
}

/** The absolute form of a path that the compose file names. */
export const pathIn = ({ Folder }: Pick<Project, "Folder">, path: string): string =>
  cleanPath(absolutePath(asWritten(path), { folder: Folder.Path, home: Folder.Home }));
