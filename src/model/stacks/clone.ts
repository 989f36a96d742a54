/** The mark of a stack that is a clone, and the names that its original's data has in it. */
import { STACKS_FOLDER } from "../containers/bind_settings.ts";
import { cleanPath, isFolder, isInside } from "../data/data_names.ts";
import { bool, type Infer, list, obj, opt, str } from "../json.ts";

export const CloneMark = obj({
  /** The name of the original. That stack may have been removed. */
  Of: str,
  /** The moment of the data. */
  At: str,
  /** The id of the backup, if the data is from one. */
  Backup: opt(str),
  /** The original's volumes and folders of which the clone has a copy, by their names there. */
  Copied: list(str),
  /** Set if the owner has opened the clone's way out. */
  IsOpen: opt(bool),
  /** Set if the clone only exists to prove a backup. It has no address, and no list shows it. */
  IsProof: opt(bool),
});
export type CloneMark = Infer<typeof CloneMark>;

/** A clone's mark with the name of its stack. */
export type Clone = CloneMark & { readonly Name: string };

/** The folder that has all folders of the clone, on each node. */
export const folderOfClone = (name: string): string => `${STACKS_FOLDER}/${name}`;

/**
 * The clone's own volume or folder in place of `source`. A name that is the clone's own already
 * stays. Folders keep their whole path, so a folder inside another one stays inside it.
 */
export function ownDataName({ Name, Of }: Pick<Clone, "Name" | "Of">, source: string): string {
  if (isFolder(source)) {
    const path = cleanPath(source);
    const own = folderOfClone(Name);
    return path === own || isInside(path, own) ? path : cleanPath(`${own}/_root${path}`);
  }
  if (source.startsWith(`${Name}_`)) return source;
  if (source.startsWith(`${Of}_`)) return Name + source.slice(Of.length);
  return `${Name}_from-${source}`;
}

/** Whether the clone has a copy of `source`, which can be a folder inside a copied one. */
export function isCopied({ Copied }: Pick<Clone, "Copied">, source: string): boolean {
  const name = isFolder(source) ? cleanPath(source) : source;
  return Copied.some((copied) => name === copied || isInside(name, copied));
}
