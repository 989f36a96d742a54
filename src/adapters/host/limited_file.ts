/** Reads the files that people name. A pipe or device has no size, so its bytes are counted. */
import { concatBytes } from "../../base/concat_bytes.ts";
import { checkFileSize, type FileUse } from "../../base/file_limits.ts";

const CHUNK_BYTES = 64 * 1024;

/** @throws FleetError invalid if the file is too large; what `Deno.readFile` throws */
export async function readLimitedFile(path: string, use: FileUse): Promise<Uint8Array> {
  const { isFile, isDirectory, size } = await Deno.stat(path);
  checkFileSize(path, size, use);
  if (isFile || isDirectory) return await Deno.readFile(path);
  const file = await Deno.open(path);
  return await readLimitedStream(path, file.readable, use);
}

/** @throws FleetError invalid as soon as the stream is too long */
export async function readLimitedStream(
  name: string,
  stream: AsyncIterable<Uint8Array>,
  use: FileUse,
): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of stream) {
    size += chunk.length;
    checkFileSize(name, size, use);
    // A short chunk would keep its whole buffer alive.
    chunks.push(chunk.slice());
  }
  return concatBytes(chunks);
}

/**
 * The text of an agent's settings, key or certificate.
 * @throws FleetError invalid if the file is too large; what `Deno.openSync` throws
 */
export function readSettingSync(path: string): string {
  using file = Deno.openSync(path);
  checkFileSize(path, file.statSync().size, "other");
  const buffer = new Uint8Array(CHUNK_BYTES);
  const chunks: Uint8Array[] = [];
  let size = 0;
  for (let count = file.readSync(buffer); count !== null; count = file.readSync(buffer)) {
    size += count;
    checkFileSize(path, size, "other");
    chunks.push(buffer.slice(0, count));
  }
  return new TextDecoder().decode(concatBytes(chunks));
}
