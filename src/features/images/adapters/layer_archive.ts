/**
 * Rebuilds a layer's tar archive from Docker's classic image store. The engine keeps a layer as a
 * folder of files and an outline, `tar-split.json.gz`. The outline has one line of JSON for each
 * part of the archive: either raw bytes, such as a tar header, or the name of a file in the folder.
 */
import { createHash } from "node:crypto";
import { FleetError } from "@/src/base/errors.ts";
import { LineSplitter } from "@/src/base/lines.ts";

/** A layer in the engine's data folder. */
export interface StoredLayer {
  /** The digest of the uncompressed archive, which Docker calls the diff id. */
  readonly id: string;
  /** Path of the layer's `tar-split.json.gz`, which lists the parts of the archive in order. */
  readonly outline: string;
  /** Path of the folder with the layer's files. */
  readonly folder: string;
}

interface Part {
  readonly type: number;
  readonly name?: string;
  readonly size?: number;
  /** The raw bytes, in base64. */
  readonly payload?: string | null;
}

const FILE_PART = 1;
const READ_BYTES = 256 * 1024;
/**
 * Maximum length of a line in `tar-split.json.gz`. The engine puts at most 1 MiB of raw bytes into
 * a line, and encodes them in base64, so this limit is ample.
 */
const MAX_LINE = 4 * 1024 * 1024;

/**
 * Yields the layer's tar archive in pieces. Each piece is only valid until the next piece is
 * requested. Files are read synchronously, to stay fast on layers with 100,000 small files. Do not
 * call this in the agent process, because the reads would block it.
 * @throws FleetError corrupt if the archive does not match the layer's id. This is only known after
 * the last piece.
 */
export async function* layerArchive(layer: StoredLayer): AsyncGenerator<Uint8Array> {
  const folder = Deno.realPathSync(layer.folder);
  const buffer = new Uint8Array(READ_BYTES);
  const hash = createHash("sha256");
  for await (const parts of partsOf(layer.outline)) {
    for (const part of parts) {
      const pieces = part.type === FILE_PART
        ? contentOf(folder, part, buffer)
        : [Uint8Array.fromBase64(part.payload ?? "")];
      for (const piece of pieces) {
        hash.update(piece);
        yield piece;
      }
    }
  }
  if (`sha256:${hash.digest("hex")}` !== layer.id) {
    throw new FleetError("corrupt", `the files in ${folder} do not match layer ${layer.id}`);
  }
}

async function* partsOf(outline: string): AsyncGenerator<readonly Part[]> {
  const { readable } = await Deno.open(outline);
  const lines = new LineSplitter({
    maxChars: MAX_LINE,
    tooLong: () => new FleetError("corrupt", `${outline} has too long a line`),
  });
  for await (const bytes of readable.pipeThrough(new DecompressionStream("gzip"))) {
    yield lines.take(bytes).map((line) => JSON.parse(line) as Part);
  }
}

function* contentOf(
  folder: string,
  { name, size = 0 }: Part,
  buffer: Uint8Array,
): Generator<Uint8Array> {
  if (size === 0) return;
  // If a file's name is not valid UTF-8, `tar-split.json.gz` stores it in base64 instead of in
  // `name`. Deno cannot open such a file.
  if (name === undefined) throw new FleetError("invalid", `a name in ${folder} is not UTF-8`);
  // Images are untrusted, so their symlinks must not lead to files on the host.
  const path = Deno.realPathSync(`${folder}/${name}`);
  if (!path.startsWith(`${folder}/`) || !Deno.statSync(path).isFile) {
    throw new FleetError("corrupt", `${name} is not a file in ${folder}`);
  }
  using file = Deno.openSync(path);
  for (let left = size; left > 0;) {
    const count = file.readSync(buffer.subarray(0, left));
    if (count === null) throw new FleetError("corrupt", `${path} has fewer than ${size} bytes`);
    left -= count;
    yield buffer.subarray(0, count);
  }
}
