/**
 * Compares the files of deployments line by line. "Texts" are all files of one deployment by their
 * names for people: the compose file, `.env`, env files, mounted files, secrets and configs.
 */
import { unpack } from "@/src/model/project_files/packed_files.ts";
import type { View } from "@/src/model/view.ts";
import type { Source, Version } from "../../records/model/stack.ts";
import { contentOf } from "../model/stack_lookups.ts";

export type Texts = ReadonlyMap<string, string>;

/** The contents that the cluster keeps outside a version, in base64. */
interface Contents {
  /** Mounted files and folders, packed. */
  readonly mounts: readonly { readonly relative?: string; readonly packed?: string }[];
  /** Secrets and configs. */
  readonly files: readonly { kind: string; name: string; readonly data?: string | undefined }[];
}

const decoded = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);

export function textsOf({ File, Project }: Source, { mounts, files }: Contents): Texts {
  // A deployment without a profile leaves that profile's services as they are.
  const variables = (Project?.Variables ?? []).filter(({ Name }) => Name !== "COMPOSE_PROFILES")
    .map(({ Name, Value }) => `${Name}=${Value}`);
  const texts = new Map([["the compose file", File], [".env", variables.join("\n")]]);
  for (const { Name, Value = "" } of Project?.Files ?? []) texts.set(Name, Value);
  for (const { relative, packed } of mounts) {
    if (!relative || !packed) continue;
    for (const { path, kind, bytes } of unpack(Uint8Array.fromBase64(packed))) {
      const name = [relative, path].filter(Boolean).join("/").replace(/^\.\//, "");
      if (kind !== "folder") texts.set(name, decoded(bytes));
    }
  }
  for (const { kind, name, data } of files) {
    if (data !== undefined) texts.set(`${kind} ${name}`, decoded(Uint8Array.fromBase64(data)));
  }
  return texts;
}

/** The texts of a stored version, as far as the cluster still has them. */
export function textsOfVersion(view: View, version: Version): Texts {
  const paths = version.Folder?.Paths ?? [];
  const mounts = paths.map(({ Relative = "", Parts }) => (
    { relative: Relative, packed: contentOf(view, version, Parts) ?? "" }
  ));
  const packedNames = paths.flatMap(({ Parts }) => Parts);
  const files = (version.Parts?.Files ?? [])
    .filter(({ Name }) => !packedNames.includes(Name))
    .map(({ Kind, Name, ID }) => ({ kind: Kind, name: Name, data: view.get(Kind, ID)?.Spec.Data }));
  return textsOf(version, { mounts, files });
}

/** How often each line occurs. Empty lines and indentation do not count. */
function countLines(text = ""): Map<string, number> {
  const counts = new Map<string, number>();
  for (const line of text.split("\n").map((line) => line.trim())) {
    if (line !== "") counts.set(line, (counts.get(line) ?? 0) + 1);
  }
  return counts;
}

/** The lines that occur more often in `after` than in `before`. */
function addedLines(before: string | undefined, after: string | undefined): string[] {
  const counts = countLines(before);
  return [...countLines(after)]
    .filter(([line, count]) => count > (counts.get(line) ?? 0))
    .map(([line]) => line);
}

/** The setting that a line gives a value, such as `image` or `PASSWORD`. */
const keyOf = (line: string): string => line.split(/[:=]/, 1)[0]!;

/**
 * Whether `next` takes back a part of the change from `old` to `newer`: a removed line is back, or
 * an added line is gone. A third value for the same setting is a change of its own, and no way back.
 */
export function takesBack(old = "", newer = "", next = ""): boolean {
  if (old === newer || newer === next) return false;
  const removedByNewer = new Set(addedLines(newer, old));
  const addedByNext = addedLines(newer, next);
  if (addedByNext.some((line) => removedByNewer.has(line))) return true;
  const addedByNewer = new Set(addedLines(old, newer));
  const keysSetByNext = new Set(addedByNext.map(keyOf));
  return addedLines(next, newer)
    .some((line) => addedByNewer.has(line) && !keysSetByNext.has(keyOf(line)));
}
