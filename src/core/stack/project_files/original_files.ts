/**
 * Lists the originals of a service. Deployments and restores both need the list, so it is outside
 * the features.
 */
import { fileTarget, NO_COPY } from "../../../model/project_files/originals.ts";
import type { Original } from "../../../model/project_files/originals_schema.ts";
import { cleanPath, isDataName, isFolder } from "../../../model/data/task_data.ts";
import { unhiddenFiles } from "../convert/convert_files.ts";
import { asWritten } from "../load/pasted.ts";
import { absolutePath } from "../paths.ts";
import type { StackFile, VolumeUse } from "../stack_file.ts";

interface Project {
  readonly file: StackFile;
  /** The project's folder, and the home folder that `~` means. */
  readonly Folder: { readonly Path: string; readonly Home: string };
}

type FileKind = "secret" | "config";
type FileUse = ReturnType<typeof unhiddenFiles>["secrets"][number];

/**
 * The originals of the service `key`: its secrets and configs that come from files, and `copied`,
 * its bind mounts whose files the cluster stores. An entry has no `CopyID` yet, or has `NO_COPY` if
 * the service must always use the copy.
 */
export function originalFiles(
  project: Project,
  key: string,
  copied: readonly VolumeUse[],
): Original[] {
  const { secrets, configs } = unhiddenFiles(project.file.services[key]!);
  return [
    ...copied.map(originalOfMount),
    ...secrets.flatMap((use) => originalOfFile(project, "secret", use) ?? []),
    ...configs.flatMap((use) => originalOfFile(project, "config", use) ?? []),
  ];
}

function originalOfMount({ source = "", target = "", bind }: VolumeUse): Original {
  const original = { Source: source, Target: cleanPath(target) };
  return bind?.selinux ? { ...original, Relabel: bind.selinux } : original;
}

/** Undefined for a secret or config that does not come from an ordinary file. */
function originalOfFile(
  { file, Folder }: Project,
  kind: FileKind,
  use: FileUse,
): Original | undefined {
  const declared = file[`${kind}s`][use.source];
  if (!declared?.file || declared.external) return undefined;
  // `asWritten` gives back the relative path that the compose file has.
  const Source = absolutePath(asWritten(declared.file), { folder: Folder.Path, home: Folder.Home });
  // `isFolder` accepts any absolute path, also a file's. `isDataName` excludes the system's paths:
  // one such as /dev/stdin means another file to the engine than to the client.
  if (!isFolder(Source) || !isDataName(Source)) return undefined;
  const Target = fileTarget(kind, use.target ?? use.source);
  // Only a copy can have another owner, mode or text.
  const staysCopy = (use.uid ?? use.gid ?? use.mode ?? declared.template_driver) !== undefined;
  return staysCopy ? { Source, Target, CopyID: NO_COPY } : { Source, Target };
}
