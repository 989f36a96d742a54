/** Tells the source what the target's trees really hold at a path. */
import { packed } from "../../../disks/adapters/byte_paths.ts";
import { BLOCK_BYTES, blocksIn, blocksOf, bytesOfHashes } from "../files/blocks.ts";
import type { Trees } from "../files/trees.ts";
import type { Line } from "../line.ts";
import type { Description, Question } from "../messages.ts";

const NAMES_PER_MESSAGE = 4_000;

export async function describeEntry(trees: Trees, line: Line, question: Question): Promise<void> {
  const send = (description: Description, bytes?: Uint8Array) => line.send(description, bytes);
  const { path, from, count, wantsNames } = question;
  await line.breathe();
  const status = trees.status(path);
  if (!status) return send({});
  const { folder, name } = trees.spotOf(path)!;
  const entry = { facts: folder.facts(name, status), size: status.size, id: status.id };
  if (status.type === "folder") {
    const names = trees.namesIn(path);
    const ofFolder = { ...entry, size: names.length };
    while (wantsNames && names.length > 0) {
      send({ continues: true }, packed(names.splice(-NAMES_PER_MESSAGE)));
    }
    return send({ entry: ofFolder });
  }
  using file = folder.readFile(name);
  const hashes = new BigUint64Array(Math.max(0, Math.min(count, blocksIn(status.size) - from)));
  const start = from * BLOCK_BYTES;
  const end = Math.min(start + hashes.length * BLOCK_BYTES, status.size);
  for (const { index, hash } of file ? blocksOf(file, { start, end }) : []) {
    hashes[index - from] = hash;
    await line.breathe();
  }
  send({ entry }, bytesOfHashes(hashes));
}
