/** Makes years of backups from one real backup of a stack, by writing restic's files directly. */
import { Buffer } from "node:buffer";
import { valuesOf } from "@/src/features/backups/repository/adapters/read_tags.ts";
import { HAS, RECORD, STACK } from "@/src/features/backups/repository/adapters/tag_names.ts";
import {
  idOf,
  type Key,
  packOf,
  seal,
} from "@/src/features/backups/repository/adapters/restic_format.ts";
import type { Restic } from "@/src/features/backups/repository/adapters/restic.ts";

const DAY_MS = 24 * 3_600_000;
const NONCE_AND_MAC_BYTES = 32;

interface Stored {
  readonly id: string;
  readonly time: string;
  readonly tree: string;
  readonly hostname: string;
  readonly tags: readonly string[];
}

interface Wanted {
  /** The repository's folder. It has one backup of `stack`. */
  readonly url: string;
  readonly stack: string;
  /** These stacks get the same data under names of their own. */
  readonly others?: readonly string[];
  readonly nights: number;
}

/**
 * Adds a backup of each stack for each of the nights before the real backup. Each snapshot has a
 * top folder and a pack of its own, and each night has a file in the index.
 */
export async function addBackups(
  restic: Restic,
  { url, stack, others = [], nights }: Wanted,
): Promise<void> {
  const { signal } = new AbortController();
  const ask = <T>(...args: string[]) => restic.json<T>([...args, "--no-lock"], { signal });
  const key = await ask<Key>("cat", "masterkey");
  const all = await ask<Stored[]>("snapshots", "--tag", STACK + stack);
  const record = all.find(({ tags }) => tags.includes(RECORD))!;
  const parts = all.filter(({ id }) => valuesOf(record.tags, HAS).includes(id.slice(0, 8)));
  const trees = new Map<Stored, string>();
  for (const snapshot of [record, ...parts]) {
    trees.set(snapshot, JSON.stringify(await ask("cat", "blob", snapshot.tree)));
  }

  async function addFile(folder: string, value: object): Promise<string> {
    const file = await seal(key, Buffer.from(JSON.stringify(value)));
    Deno.writeFileSync(`${url}/${folder}/${idOf(file)}`, file);
    return idOf(file);
  }

  for (let night = 1; night <= nights; night++) {
    const packs: object[] = [];
    for (const [minute, name] of [stack, ...others].entries()) {
      const time = new Date(Date.parse(record.time) - night * DAY_MS + minute * 60_000)
        .toISOString();
      // A tag's value after `=` can be a path in the snapshot, which stays as it is.
      const renamed = (text: string) =>
        text.replace(/^[^=]*/, (key) => key.replaceAll(stack, name));
      const copy = async (original: Stored, more: readonly string[]): Promise<string> => {
        const tree = trees.get(original)!.replace(/"atime":"[^"]*"/, `"atime":"${time}"`);
        packs.push(await addTree(url, key, tree));
        const { id: _, ...fields } = original;
        return await addFile("snapshots", {
          ...fields,
          time,
          tree: idOf(Buffer.from(tree)),
          hostname: renamed(original.hostname),
          tags: [...original.tags.filter((tag) => !tag.startsWith(HAS)).map(renamed), ...more],
        });
      };
      const has: string[] = [];
      for (const part of parts) has.push(HAS + (await copy(part, [])).slice(0, 8));
      await copy(record, has);
    }
    await addFile("index", { packs });
  }
}

/** Returns the pack's entry for the index. */
async function addTree(url: string, key: Key, json: string): Promise<object> {
  const tree = Buffer.from(json);
  const pack = await packOf(key, tree);
  const id = idOf(pack);
  Deno.mkdirSync(`${url}/data/${id.slice(0, 2)}`, { recursive: true });
  Deno.writeFileSync(`${url}/data/${id.slice(0, 2)}/${id}`, pack);
  const length = tree.length + NONCE_AND_MAC_BYTES;
  return { id, blobs: [{ id: idOf(tree), type: "tree", offset: 0, length }] };
}
