/**
 * Finds the entries of several trees by the paths of a patch. Such a path begins with the number of
 * its part, as in `0/photos/a.jpg`, so it means the same entry on both nodes.
 */
import { basename, dirname } from "node:path";
import { FleetError } from "@/src/base/errors.ts";
import { below, type BytePath, bytePath } from "../../../disks/adapters/byte_paths.ts";
import { isWorkName } from "../../../disks/adapters/work_folder_names.ts";
import { Folder } from "./folder.ts";
import type { Status } from "../../../disks/adapters/file_status.ts";

/** The top of one tree. */
export interface Root {
  /** Its path in a patch. */
  readonly path: BytePath;
  /** Its path on this machine. */
  readonly local: string;
}

/** Where an entry is, or would be. The folder stays open until the trees' next call. */
export interface Spot {
  readonly folder: Folder;
  readonly name: BytePath;
}

export const parentOf = (path: BytePath): BytePath =>
  path.slice(0, Math.max(path.lastIndexOf("/"), 0));
export const partOf = (path: BytePath): number => parseInt(path);

export class Trees {
  readonly roots: readonly Root[];
  /** The open folders from above one root down to the last entry. Walks mostly stay near it. */
  readonly #open: { readonly name: BytePath; readonly folder: Folder }[] = [];
  /** The path of the innermost open folder, if that lies in a tree. */
  #innermost: BytePath | undefined;

  constructor(roots: readonly Root[]) {
    this.roots = roots;
  }

  [Symbol.dispose](): void {
    this.forget();
  }

  /** Closes all folders, which gives them their times back. A program may have renamed them. */
  forget(): void {
    this.#closeFrom(0);
  }

  isRoot(path: BytePath): boolean {
    return this.roots[partOf(path)]?.path === path;
  }

  /** Undefined if a folder on the way is missing. */
  spotOf(path: BytePath): Spot | undefined {
    const name = path.slice(path.lastIndexOf("/") + 1);
    const isBesideLast = parentOf(path) === this.#innermost && isName(name) && !isWorkName(name);
    return isBesideLast ? { folder: this.#open.at(-1)!.folder, name } : this.#openUpTo(path);
  }

  #openUpTo(path: BytePath): Spot | undefined {
    const root = this.roots[partOf(path)];
    const rest = root && below(root.path, path)?.split("/").slice(1);
    if (!root || !rest || !rest.every(isName)) {
      throw new FleetError("invalid", `${JSON.stringify(path)} is no path in the copied data`);
    }
    if (rest.some(isWorkName)) return undefined;
    const names = [dirname(root.local), bytePath(basename(root.local)), ...rest];
    const name = names.pop()!;
    const shared = names.findIndex((name, depth) => this.#open[depth]?.name !== name);
    this.#closeFrom(shared < 0 ? names.length : shared);
    for (const name of names.slice(this.#open.length)) {
      const outer = this.#open.at(-1)?.folder;
      const folder = outer ? outer.open(name) : Folder.at(name);
      if (!folder) return undefined;
      this.#open.push({ name, folder });
    }
    if (rest.length > 0) this.#innermost = parentOf(path);
    return { folder: this.#open.at(-1)!.folder, name };
  }

  status(path: BytePath): Status | undefined {
    const spot = this.spotOf(path);
    return spot?.folder.status(spot.name);
  }

  /** The names in a folder; none if the path is no folder. */
  namesIn(path: BytePath): BytePath[] {
    const spot = this.spotOf(path);
    using folder = spot?.folder.open(spot.name);
    return folder?.names() ?? [];
  }

  localOf(path: BytePath): BytePath {
    const root = this.roots[partOf(path)]!;
    return bytePath(root.local) + below(root.path, path);
  }

  /** The paths in a patch of a path on this machine. One part can lie inside another. */
  pathsOf(local: BytePath): BytePath[] {
    return this.roots.flatMap((root) => {
      const rest = below(bytePath(root.local), local);
      return rest === undefined ? [] : [root.path + rest];
    });
  }

  #closeFrom(depth: number): void {
    this.#innermost = undefined;
    while (this.#open.length > depth) this.#open.pop()!.folder[Symbol.dispose]();
  }
}

const isName = (name: BytePath): boolean =>
  name !== "" && name !== "." && name !== ".." && !name.includes("\0");
