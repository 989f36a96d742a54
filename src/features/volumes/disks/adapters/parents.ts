/**
 * Reads the owners and modes of the folders above some data. They travel with a copy of the data,
 * so that another node can create the same path.
 */
import { type Infer, obj, uint } from "@/src/model/json.ts";
import { foldersAbove } from "./byte_paths.ts";

/** A folder above some data. A node that lacks the folder creates it with this owner and mode. */
export const Parent = obj({ uid: uint, gid: uint, mode: uint });
export type Parent = Infer<typeof Parent>;

/** The folders above `path`, nearest first and except `/`. The path must have no symbolic links. */
export const parentsOf = (path: string): Parent[] =>
  foldersAbove(path).map((folder) => {
    const { uid, gid, mode } = Deno.statSync(folder);
    return { uid: uid!, gid: gid!, mode: mode! & 0o7777 };
  });
