/**
 * A temporary restic repository on this node, in which `patch_snapshot.ts` assembles a snapshot. It
 * has the master key of the real repository, so it can use the packs from restic's cache, which
 * hold the trees. Its password is only in memory.
 */
import { Buffer } from "node:buffer";
import { randomBytes } from "node:crypto";
import { dirname } from "node:path";
import { FleetError } from "@/src/base/errors.ts";
import { exists, namesIn } from "@/src/features/volumes/disks/adapters/folders.ts";
import { shortResticId } from "../../repository/model/restic_ids.ts";
import {
  type Blob,
  blobsIn,
  encodeTree,
  idOf,
  type Key,
  keyFile,
  LEAST_COST,
  packOf,
  parseTree,
  plainBlob,
  seal,
  type Tree,
  unseal,
} from "../../repository/adapters/restic_format.ts";

/** Enough for a folder with about 300,000 entries. A tree is in memory several times at once. */
const MAX_TREE_BYTES = 128 * 1024 * 1024;
/** The made-up length of each blob that `assumeBlobs` lists in an index without storing it. */
const ASSUMED_BLOB_BYTES = 33;
const ID = /^[0-9a-f]{64}$/;

/** The error for a patch that cannot be made. */
export const unusable = (what: string): FleetError =>
  new FleetError(
    "unavailable",
    `the last changes cannot be added to the backup (${what}): try again`,
  );

/**
 * Makes a repository in an empty folder. The passwords must be random, because the key derivation
 * is too fast to hinder guessing. A slow one would run during the freeze.
 */
export async function createRepository(
  folder: string,
  { key, passwords, config }: { key: Key; passwords: readonly string[]; config: object },
): Promise<void> {
  for (const name of ["data", "index", "keys", "locks", "snapshots"]) {
    await Deno.mkdir(`${folder}/${name}`);
  }
  await Deno.writeFile(`${folder}/config`, await seal(key, jsonOf(config)));
  for (const password of passwords) {
    const file = await keyFile(key, password, LEAST_COST);
    await Deno.writeFile(`${folder}/keys/${idOf(file)}`, file);
  }
}

export class ScratchRepository {
  readonly folder: string;
  readonly id: string = randomBytes(32).toString("hex");
  readonly password: string = randomBytes(32).toString("hex");
  readonly #key: Key;
  /** The decrypted header of each pack, by the pack's id. A header takes 41 bytes for each blob. */
  readonly #headers = new Map<string, Buffer>();
  /** The packs that restic has not written here, and so are in no index. */
  readonly #unindexed: string[] = [];

  constructor(folder: string, key: Key) {
    this.folder = folder;
    this.#key = key;
  }

  /** `config` is that of the real repository, so that files are cut into the same blobs. */
  create(config: object): Promise<void> {
    return createRepository(this.folder, {
      key: this.#key,
      passwords: [this.password],
      config: { ...config, id: this.id },
    });
  }

  /**
   * Links the packs of restic's cache, and returns how many are new here. restic sees them only
   * after {@link addSnapshot}.
   */
  async borrowPacks(cache: string): Promise<number> {
    const countBefore = this.#headers.size;
    for (const pack of packsIn(cache)) {
      const path = packPath(this.folder, pack);
      if (exists(path)) continue;
      await Deno.mkdir(dirname(path), { recursive: true });
      await Deno.link(packPath(cache, pack), path);
      await this.#readHeader(pack);
      this.#unindexed.push(pack);
    }
    return this.#headers.size - countBefore;
  }

  /** Reads the headers of the packs that restic has written here, so that `tree` finds theirs. */
  async readNewPacks(): Promise<void> {
    for (const pack of packsIn(this.folder)) {
      if (!this.#headers.has(pack)) await this.#readHeader(pack);
    }
  }

  /**
   * Lists blobs of the real repository in an index, so that restic does not store them again. Their
   * pack does not exist, so they cannot be read here.
   */
  async assumeBlobs(ids: readonly string[]): Promise<void> {
    const blobs = ids.map((id, i): Blob => ({
      id,
      type: "data",
      offset: ASSUMED_BLOB_BYTES * i,
      length: ASSUMED_BLOB_BYTES,
    }));
    await this.#add("index", { packs: [{ id: randomBytes(32).toString("hex"), blobs }] });
  }

  /**
   * Reads a tree from the packs.
   * @throws FleetError unavailable unless the tree can be written again byte for byte
   */
  async tree(id: string): Promise<Tree> {
    const wanted = Buffer.from(id, "hex");
    for (const [pack, header] of this.#headers) {
      // The search for the bytes is much faster than parsing each header.
      if (!header.includes(wanted)) continue;
      const blob = blobsIn(header).find((blob) => blob.id === id);
      if (!blob) continue;
      if ((blob.uncompressed_length ?? blob.length) > MAX_TREE_BYTES) {
        throw unusable("a folder has too many entries");
      }
      const sealed = await this.#read(pack, blob.offset, blob.length);
      const tree = parseTree(plainBlob(this.#key, blob, sealed));
      if (idOf(encodeTree(tree)) === id) return tree;
    }
    throw unusable(`restic's cache has no readable tree ${shortResticId(id)}`);
  }

  /** Writes a tree into a pack of its own, and returns the tree's id. */
  async addTree(tree: Tree): Promise<string> {
    const json = encodeTree(tree);
    const bytes = await packOf(this.#key, json);
    const pack = idOf(bytes);
    await Deno.mkdir(dirname(packPath(this.folder, pack)), { recursive: true });
    await Deno.writeFile(packPath(this.folder, pack), bytes);
    await this.#readHeader(pack);
    this.#unindexed.push(pack);
    return idOf(json);
  }

  /** Indexes the borrowed and the added packs, writes the snapshot, and returns its id. */
  async addSnapshot(snapshot: object): Promise<string> {
    for (const id of this.#unindexed.splice(0)) {
      await this.#add("index", { packs: [{ id, blobs: [...blobsIn(this.#headers.get(id)!)] }] });
    }
    return await this.#add("snapshots", snapshot);
  }

  async #add(kind: "index" | "snapshots", value: object): Promise<string> {
    const file = await seal(this.#key, jsonOf(value));
    await Deno.writeFile(`${this.folder}/${kind}/${idOf(file)}`, file);
    return idOf(file);
  }

  /** A pack ends with its header, and four bytes for the header's length. */
  async #readHeader(pack: string): Promise<void> {
    const length = (await this.#read(pack, -4, 4)).readUInt32LE();
    this.#headers.set(pack, unseal(this.#key, await this.#read(pack, -4 - length, length)));
  }

  /** A negative offset counts from the end. */
  async #read(pack: string, offset: number, length: number): Promise<Buffer> {
    using file = await Deno.open(packPath(this.folder, pack));
    await file.seek(offset, offset < 0 ? Deno.SeekMode.End : Deno.SeekMode.Start);
    const bytes = Buffer.alloc(length);
    for (let filled = 0; filled < length;) {
      const count = await file.read(bytes.subarray(filled));
      if (count === null) throw unusable(`pack ${shortResticId(pack)} is cut off`);
      filled += count;
    }
    return bytes;
  }
}

const jsonOf = (value: object): Buffer => Buffer.from(JSON.stringify(value));
const packPath = (folder: string, id: string): string => `${folder}/data/${id.slice(0, 2)}/${id}`;
const packsIn = (folder: string): string[] =>
  namesIn(`${folder}/data`).flatMap((start) => namesIn(`${folder}/data/${start}`))
    .filter((name) => ID.test(name));
