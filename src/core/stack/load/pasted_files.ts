/**
 * Presents the files and variables that come with a pasted compose file as a checkout on a disk
 * would, so that bind mounts such as `./conf` work.
 */
import { FleetError } from "../../../base/errors.ts";
import { pack, type PackedEntry } from "../../../model/project_files/packed_files.ts";
import type { ProjectEntry, StackProject } from "../../../model/stacks/stack_project.ts";
import type { Remarks } from "../yaml/cursor.ts";
import { asWritten } from "./pasted.ts";
import { type FoundPath, isSpecialPath, type ProjectPath } from "../project_files/project_paths.ts";
import { rulesOf } from "../rules.ts";
import type { StackFile } from "../stack_file.ts";

/**
 * The project's file at a path that the loader has resolved; undefined if it has none. If the
 * project has variables but no `.env`, that file is made from the variables.
 */
export function fileAt({ Variables, Files }: StackProject, path: string): ProjectEntry | undefined {
  const relative = asWritten(path);
  const found = Files.find(({ Name }) => `./${Name}` === relative);
  if (found || relative !== "./.env" || Variables.length === 0) return found;
  const lines = Variables.map(({ Name, Value = "" }) => `${Name}=${quoted(Value)}\n`);
  return { Name: ".env", Value: lines.join(""), Secret: Variables.some(({ Secret }) => Secret) };
}

function quoted(value: string): string {
  if (/^[\w.,:/@+-]*$/.test(value)) return value;
  return value.includes("'") ? `"${value.replace(/["$\\]/g, "\\$&")}"` : `'${value}'`;
}

/**
 * Describes each source of a bind mount that `isWanted` selects, with its content if the project
 * has any.
 * @throws FleetError invalid for a path that leaves the project through `..` or `~`
 */
export function pastedPaths(
  file: StackFile,
  { binds }: Remarks,
  project: StackProject,
  isWanted: (source: string) => boolean,
): ProjectPath[] {
  const sources = Object.values(file.services).flatMap(({ volumes = [] }) => volumes)
    .flatMap(({ type, source }) => type === "bind" && source ? [source] : []);
  return [...new Set(sources)].filter(isWanted).flatMap((source): ProjectPath[] => {
    const relative = asWritten(source);
    // Whether the file writes the mount in the short syntax, `SOURCE:TARGET`.
    const isShort = binds?.get(source)?.isShort ?? false;
    const isAbsolute = relative === source;
    if (isAbsolute) {
      // A manager cannot see the path. Reporting it as missing lets the deployment plan its mount.
      // That is done only under Compose's rules, and not for devices, sockets or templates.
      const isPlanned = rulesOf(file) === "compose" && !isSpecialPath(source) &&
        !source.includes("{{");
      return isPlanned ? [{ state: "missing", source, isShort }] : [];
    }
    if (!`${relative}/`.startsWith("./")) {
      throw new FleetError(
        "invalid",
        `the mount ${relative} is outside the stack's folder: write the whole path on the node`,
      );
    }
    return [{ ...examine(project, source), source, relative, isShort }];
  });
}

/** Packs the project's file at `source`, or all its files below that folder. */
function examine(project: StackProject, source: string): FoundPath {
  const single = fileAt(project, source);
  // Entries have paths relative to `source`, so the empty path is `source` itself.
  const entries = new Map(single ? [["", entryOf("", single.Value)]] : []);
  const prefix = `${asWritten(source)}/`.slice("./".length);
  for (const { Name, Value } of project.Files.toSorted((a, b) => a.Name < b.Name ? -1 : 1)) {
    if (!Name.startsWith(prefix)) continue;
    const names = Name.slice(prefix.length).split("/");
    // Add the folders above the file, and then the file itself.
    for (let depth = 0; depth <= names.length; depth++) {
      const path = names.slice(0, depth).join("/");
      entries.set(path, entryOf(path, depth === names.length ? Value : undefined));
    }
  }
  if (entries.size === 0) return { state: "missing" };
  return { state: "filled", packed: pack([...entries.values()]).toBase64() };
}

/** Without a text, the entry is a folder. Scripts are executable. */
const entryOf = (path: string, text: string | undefined): PackedEntry => ({
  path,
  kind: text === undefined ? "folder" : "file",
  mode: text === undefined || text.startsWith("#!") ? 0o755 : 0o644,
  uid: 0,
  gid: 0,
  bytes: new TextEncoder().encode(text),
});
