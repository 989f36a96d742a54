import { fastGzip } from "../adapters/fast_gzip.ts";
import { layerArchive } from "../adapters/layer_archive.ts";
import { messageOf } from "@/src/base/errors.ts";

/**
 * Implements the hidden command `fleet __pack-layer ID OUTLINE FOLDER`, which writes one of the
 * engine's image layers to standard output as a compressed archive. OUTLINE is the path of the
 * layer's `tar-split.json.gz`, and FOLDER holds the layer's files. The agent runs the command as a
 * separate process, so that reading and compressing do not block the agent. Returns the exit code.
 */
export async function packLayer(
  [id = "", outline = "", folder = ""]: readonly string[],
): Promise<number> {
  try {
    for await (const block of fastGzip(layerArchive({ id, outline, folder }))) {
      for (let done = 0; done < block.length;) done += Deno.stdout.writeSync(block.subarray(done));
    }
    return 0;
  } catch (error) {
    Deno.stderr.writeSync(new TextEncoder().encode(messageOf(error)));
    return 1;
  }
}
