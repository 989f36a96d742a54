/** Turns the manager's answer to `fleet stack checkout` into the files and folders to create. */
import { FleetError } from "@/src/base/errors.ts";
import type { Checkout } from "@/src/features/stacks/read/checkout.model.ts";
import { CHECKOUT_FILE, type PackedEntry, unpack } from "@/src/model/project_files/packed_files.ts";

/** By their paths, in the order of writing. */
export type Entries = Map<string, PackedEntry>;

const ABOUT = "Written by fleet stack checkout. Keep this file: with it, paths such as ./data " +
  "mean the data that the app has in the cluster, and not new folders here.";

export const joined = (...paths: string[]): string => paths.filter(Boolean).join("/");

export const isMark = (path: string): boolean => path.split("/").at(-1) === CHECKOUT_FILE;

/**
 * The paths are relative, and the empty one is the checkout itself.
 * @throws FleetError invalid if a path would lead out of the checkout
 */
export function checkoutEntries({ Items, Project, Mark }: Checkout): Entries {
  const stored: Entries = new Map();
  for (const item of Items) {
    for (const entry of unpack(Uint8Array.fromBase64(item.Packed))) {
      const path = joined(item.Path, entry.path);
      // A mounted folder comes first, and has the person's own form of each file in it.
      if (!stored.has(path)) stored.set(path, entry);
    }
  }
  const owner = { path: "", uid: 0, gid: 0 };
  // The checkout has secrets, so only its owner may enter it.
  const root: PackedEntry = { ...owner, kind: "folder", mode: 0o700, bytes: new Uint8Array() };
  const bytes = new TextEncoder().encode(`${JSON.stringify({ About: ABOUT, ...Mark }, null, 2)}\n`);
  const mark: PackedEntry = { ...owner, kind: "file", mode: 0o600, bytes };
  // The compose file is the last item, so no checkout can be deployed before it has its mark.
  const last = [...stored].slice(-1);
  const entries: Entries = new Map([
    ["", root],
    ...[...stored].slice(0, -1),
    [joined(Project, CHECKOUT_FILE), mark],
    // This mark keeps the search for a compose file inside a clone's folder.
    ...Mark.CloneOf === undefined ? [] : [[CHECKOUT_FILE, mark] as const],
    ...last,
  ]);
  for (const path of entries.keys()) checkStaysInside(path, entries);
  return entries;
}

function checkStaysInside(path: string, entries: Entries): void {
  const names = path.split("/");
  const parents = names.map((_, depth) => names.slice(0, depth).join("/"));
  const isBelowLink = parents.some((parent) => entries.get(parent)?.kind === "link");
  if (!isBelowLink && !names.includes("..")) return;
  throw new FleetError(
    "invalid",
    `the project's ${path} is behind a link or outside its folder: use fleet stack history instead`,
  );
}
