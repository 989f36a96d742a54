/** What all steps of the source's helper share. */
import { basename } from "node:path";
import { type BytePath, bytePath } from "../../../disks/adapters/byte_paths.ts";
import { mountingOf } from "../../../disks/adapters/mountings.ts";
import { SINGLE_FILE } from "../../../disks/adapters/own_folder.ts";
import { Trees } from "../files/trees.ts";
import type { Line } from "../line.ts";
import type { Order } from "../messages.ts";
import type { CopyIndex } from "./copy_index.ts";
import type { StampProofs } from "./stamp_proofs.ts";

export interface Source {
  readonly trees: Trees;
  readonly index: CopyIndex;
  readonly line: Line;
  /** For each part, whether its file system changes the ctime with every write after a flush. */
  readonly provesByTime: readonly boolean[];
  readonly proofs: StampProofs;
  /** The paths that the next round walks, besides those that the watch names. */
  readonly suspects: Set<BytePath>;
  readonly send: (order: Order, bytes?: Uint8Array) => void;
  /** Every loop awaits this between two pieces of work. */
  readonly breathe: () => Promise<void>;
}

/** The name of a part that is a single file; empty for a folder. */
export const fileNameOf = (local: string): BytePath =>
  Deno.statSync(local).isFile ? bytePath(basename(local)) : "";

/** The trees at these real paths. `fileNames` has the {@link fileNameOf} each. */
export function sourceTrees(locals: readonly string[], fileNames: readonly BytePath[]): Trees {
  return new Trees(locals.map((local, part) => ({
    local,
    path: fileNames[part] ? `${part}/${SINGLE_FILE}/${fileNames[part]}` : `${part}`,
  })));
}

const MAX_SUSPECTS = 100_000;

/** Has the next round walk this path. Too many become one walk over everything. */
export function suspect({ suspects, trees }: Source, path: BytePath): void {
  if (suspects.size < MAX_SUSPECTS) suspects.add(path);
  else for (const root of trees.roots) suspects.add(root.path);
}

/**
 * Has all files of a part read again if its stamps are from before a boot, or an earlier mount.
 * Returns the present mountings, for the index.
 */
export function distrustEarlierMountings(source: Source): string[] {
  const known = source.index.state.mountings;
  return source.trees.roots.map(({ path, local }, part) => {
    const mounting = mountingOf(local);
    if (known?.[part] !== mounting) {
      source.index.distrustPart(part);
      suspect(source, path);
    }
    return mounting;
  });
}
