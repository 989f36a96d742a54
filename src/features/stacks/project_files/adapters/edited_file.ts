/** Tells the leader whether a person has edited a project's file or folder on this node. */
import { examinePath } from "@/src/adapters/host/project_files.ts";
import { contentDigest, unpack } from "@/src/model/project_files/packed_files.ts";

/**
 * Whether the contents at a path differ from the copy that the cluster has stored at deployment.
 * False for a missing or empty path. The files in the `hollow` folders do not count.
 */
export async function isEdited(
  path: string,
  copyDigest: string,
  hollow: readonly string[] = [],
): Promise<boolean> {
  const { state, packed } = await examinePath(path, Deno.readFile, hollow);
  if (state !== "filled") return false;
  // Contents that cannot be packed, as when they have grown too large, are not those of the copy.
  if (!packed) return true;
  return await contentDigest(unpack(Uint8Array.fromBase64(packed))) !== copyDigest;
}
