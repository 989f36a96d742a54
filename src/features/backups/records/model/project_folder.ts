/**
 * The request and the answer with which a restore brings back the missing files of a project's
 * folder, and the things that an app needs and a backup lacks.
 */
import { bool, type Infer, list, obj, oneOf, opt, str, uint } from "@/src/model/json.ts";
import { PathAccess, type Version } from "@/src/features/stacks/records/model/stack.ts";

/** A file, or a folder with its files. */
const ProjectItem = obj({
  /** Absolute. */
  path: str,
  /** In the form of `packed_files.ts`, as base64. */
  packed: str,
  /**
   * - `mount`: the source of a bind mount. Only these items have their owners in `packed`.
   * - `secret`: a file with a secret's value.
   * - `named`: any other file that the compose file names.
   * - `variables`, `compose`: `.env` and the compose files, which Compose finds by itself.
   */
  role: oneOf(["mount", "named", "secret", "variables", "compose"]),
  /** Set if a snapshot has brought the path back. A file that it lacks was deleted on purpose. */
  isRestored: opt(bool),
});
export type ProjectItem = Infer<typeof ProjectItem>;

/** The request to write those of the items that are missing. */
export const ProjectOrder = obj({
  stack: str,
  version: uint,
  folder: str,
  /** The first compose file is the last item, so a folder with that file is complete. */
  items: list(ProjectItem),
  /** The former owners and modes, as far as they are known. */
  access: list(PathAccess),
  /** If the folder still has its compose file, only items with these roles are written. */
  completes: list(ProjectItem.entries.role),
  /** If false, all files go to a spare folder of fleet, from which a person can copy them. */
  inPlace: bool,
});
export type ProjectOrder = Infer<typeof ProjectOrder>;

/** The node's answer to a {@link ProjectOrder}. */
export const WrittenProject = obj({
  /** The paths of the items that were missing as a whole, and are back. */
  written: list(str),
  /** The folder with the missing items that must not be written to their paths. */
  spare: opt(str),
  /** Set if a secret's file may have fewer readers than it had. */
  hasPrivateSecrets: opt(bool),
});
export type WrittenProject = Infer<typeof WrittenProject>;

/**
 * Something that an app needs and its backup lacks, because it is neither data nor stored with the
 * deployed version. {@link lackText} says what each kind means, and what its `Name` names.
 */
export const Lack = obj({
  Kind: oneOf(["mount", "edit", "merged", "build", "image", "profile"]),
  Name: str,
});
export type Lack = Infer<typeof Lack>;

export const lacksText = (lacks: readonly Lack[]): string => lacks.map(lackText).join(", ");

function lackText({ Kind, Name }: Lack): string {
  const texts = {
    mount: `${Name} (mounted read-only)`,
    edit: `the edits of ${Name} (fleet up stores them)`,
    merged: `the compose and env files of ${Name} (a restore writes one merged file)`,
    build: `the build sources of ${Name}`,
    image: `the image ${Name} (no registry has it, and no machine could save it)`,
    profile: `the variables and env files of ${Name} (its profile is off)`,
  };
  return texts[Kind];
}

/**
 * Whether the project's folder is on a laptop or in Git. `Origin.Node` is then empty. Of a
 * version without `Origin`, only the author shows that it came from Git.
 */
export const isOnNoNode = ({ Folder, Author }: Version): boolean =>
  Folder?.Origin ? Folder.Origin.Node === "" : Author.startsWith("repo ");
