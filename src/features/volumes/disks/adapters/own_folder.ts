/** File names and notes in the own folder. A note survives a power cut. */
import { createHash } from "node:crypto";
import { dirname } from "node:path";
import { isFolder } from "@/src/model/data/task_data.ts";
import { syncDirectory } from "@/src/adapters/host/replace_file.ts";
import { exists, namesIn } from "./folders.ts";

/** Leaves room for `@TIME` in a file name of 255 bytes. */
const MAX_KEY_CHARS = 200;
/** Data is always stored as a folder. A single file is stored in a subfolder of this name. */
export const SINGLE_FILE = ".fleet-file";

/**
 * The file name that stands for a volume or folder: the volume's name, or the URL-encoded path. A
 * path that is too long becomes `+HASH`, and this writes the path to the note `names/+HASH`.
 */
export function keyOf(own: string, name: string): string {
  if (!isFolder(name)) return name;
  const encoded = encodeURIComponent(name);
  if (encoded.length <= MAX_KEY_CHARS) return encoded;
  const key = `+${createHash("sha256").update(name).digest("hex")}`;
  if (!exists(`${own}/names/${key}`)) writeNote(`${own}/names/${key}`, name);
  return key;
}

/** The reverse of {@link keyOf}. */
export function nameOfKey(own: string, key: string): string {
  const isHash = key.startsWith("+");
  if (!isHash) return decodeURIComponent(key);
  return readNote<string>(`${own}/names/${key}`) ?? key;
}

/**
 * Takes `tree`, the folder in which the data `name` is stored. Returns the path of the file in it
 * if the data is a single file, and otherwise `tree` itself.
 */
export function contentOf(tree: string, name: string): string {
  const inner = `${tree}/${SINGLE_FILE}`;
  if (!isFolder(name) || !exists(inner) || !Deno.lstatSync(inner).isDirectory) return tree;
  const [file, ...others] = namesIn(inner).map((entry) => `${inner}/${entry}`);
  const isAlone = file !== undefined && others.length === 0 && namesIn(tree).length === 1;
  return isAlone && Deno.lstatSync(file).isFile ? file : tree;
}

/** Returns undefined if the note is missing or cannot be read. */
export function readNote<T>(path: string): T | undefined {
  try {
    return JSON.parse(Deno.readTextFileSync(path)) as T;
  } catch {
    return undefined;
  }
}

/** Replaces a small JSON file. After a power cut, the file is either the old one or the new one. */
export function writeNote(path: string, value: unknown): void {
  Deno.mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  const draft = `${dirname(path)}/.draft`;
  Deno.writeTextFileSync(draft, JSON.stringify(value), { mode: 0o600 });
  using file = Deno.openSync(draft);
  file.syncSync();
  Deno.renameSync(draft, path);
  syncDirectory(dirname(path));
}

/** The paths of the notes in a folder. */
export const notesIn = (folder: string): string[] =>
  namesIn(folder).filter((name) => name !== ".draft").map((name) => `${folder}/${name}`);
