/**
 * Reads the index of a restic repository, to find out what a bad pack has lost. A run of restic for
 * each of its files would be slow, so this decrypts the copies in restic's cache.
 */
import { Buffer } from "node:buffer";
import { zstdDecompressSync } from "node:zlib";
import { type Blob, idOf, type Key, unseal } from "../../repository/adapters/restic_format.ts";
import type { RepositoryReader } from "../../repository/adapters/repository_reader.ts";

/** The first byte of a compressed file. Other files begin with their JSON. */
const COMPRESSED = 2;

export interface IndexedPack {
  readonly id: string;
  readonly blobs: readonly Blob[];
}

/** The repository's own folder in the reader's cache. */
export async function cacheFolderOf(reader: RepositoryReader): Promise<string> {
  const { id } = await reader.json<{ id: string }>("cat", "config");
  return `${reader.cache}/${id.replace(/[^0-9a-f]/g, "")}`;
}

/**
 * Yields all packs that the index lists, and holds only one of its files in memory at a time.
 * An earlier command must have filled the cache.
 */
export async function* indexedPacks(reader: RepositoryReader): AsyncGenerator<IndexedPack> {
  const folder = await cacheFolderOf(reader);
  const key = await reader.json<Key>("cat", "masterkey");
  for (const id of await reader.list("index")) {
    reader.signal.throwIfAborted();
    const json = await fromCache(folder, key, id) ?? await fromRestic(reader, id);
    const index = JSON.parse(json) as { packs: IndexedPack[] | null };
    yield* index.packs ?? [];
  }
}

/** The JSON of one index file. Undefined if the cache has no sound copy in a known format. */
async function fromCache(folder: string, key: Key, id: string): Promise<string | undefined> {
  // A file's id is the checksum of its encrypted ("sealed") bytes.
  const sealed = await Deno.readFile(`${folder}/index/${id.slice(0, 2)}/${id}`).catch(() => {});
  if (!sealed || idOf(sealed) !== id) return undefined;
  const plain = unseal(key, Buffer.from(sealed));
  const bytes = plain[0] === COMPRESSED ? zstdDecompressSync(plain.subarray(1)) : plain;
  const json = bytes.toString();
  return json.startsWith("{") ? json : undefined;
}

async function fromRestic(reader: RepositoryReader, id: string): Promise<string> {
  const chunks: Uint8Array[] = [];
  await reader.command(["cat", "index", id, "--quiet"], { onBytes: (bytes) => chunks.push(bytes) });
  return Buffer.concat(chunks).toString();
}
