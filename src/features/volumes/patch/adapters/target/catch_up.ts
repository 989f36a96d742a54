/**
 * Makes a tree equal to a newer one. Both share the files that are equal, by hard links. Only a file
 * that changes in place, such as a database, is there twice, and gets the ranges that it lacks.
 */
import type { BytePath } from "../../../disks/adapters/byte_paths.ts";
import type { Range } from "../files/open_file.ts";
import type { Status } from "../../../disks/adapters/file_status.ts";
import { MIN_BUSY_BYTES } from "../messages.ts";
import type { Trees } from "../files/trees.ts";
import type { LagNote } from "./lag.ts";
import type { TreeEdits } from "./tree_edits.ts";

/** After so long without a change, a file is shared again. A finished download never changes. */
const REST_MS = 24 * 3_600_000;

export class CatchUp {
  /** The large files that stay separate. The next lag lists them, so that their rest is noticed. */
  readonly separate: BytePath[] = [];
  /** Whether files were copied to another disk, which has parted their hard links. */
  hasCopied = false;
  readonly #edits: TreeEdits;
  readonly #newer: Trees;
  readonly #ranges = new Map<BytePath, readonly Range[]>();

  constructor(edits: TreeEdits, newer: Trees) {
    this.#edits = edits;
    this.#newer = newer;
  }

  /** @param lag what the tree lacks. Without it, every entry is compared. */
  async run(root: BytePath, lag?: Pick<LagNote, "isOpenEnded" | "differences">): Promise<void> {
    const differences = lag?.differences ?? [];
    for (const [rest, difference] of differences) {
      if (typeof difference !== "string") this.#ranges.set(root + rest, difference);
    }
    if (!lag || lag.isOpenEnded) return await this.#match(root, true);
    for (const [rest, difference] of differences) {
      await this.#match(root + rest, difference === "tree");
    }
  }

  async #match(path: BytePath, isDeep: boolean): Promise<void> {
    const edits = this.#edits;
    await edits.breathe();
    const status = this.#newer.status(path);
    if (!status) return await edits.remove(path);
    // If another program has removed the folder, the audit has it sent again.
    if (!edits.trees.spotOf(path)) return;
    if (status.type !== "folder") return await this.#matchFile(path);
    await edits.ensureFolder(path);
    const names = isDeep ? [...this.#newer.namesIn(path), ...edits.trees.namesIn(path)] : [];
    for (const name of new Set(names)) await this.#match(`${path}/${name}`, true);
    const { folder, name } = this.#newer.spotOf(path)!;
    edits.setFacts(path, folder.facts(name, status));
  }

  async #matchFile(path: BytePath): Promise<void> {
    const from = this.#newer.spotOf(path)!;
    const ranges = this.#ranges.get(path);
    const own = this.#edits.trees.status(path);
    const isBusy = ranges && (ranges.length > 0 || (own && !hasRested(own)));
    using newer = isBusy && own?.type === "file" && own.links === 1
      ? from.folder.readFile(from.name)
      : undefined;
    if (!newer) {
      if (!await this.#edits.link(from, path)) this.hasCopied = true;
      return;
    }
    const { folder, name } = this.#edits.spotOf(path);
    using file = folder.writeFile(name);
    const status = newer.status();
    file.truncate(status.size);
    for (const { start, end } of ranges!) {
      const range = { start, end: Math.min(end, status.size) };
      await this.#edits.copyData(newer, { file, path }, range, (hole) => file.punch(hole));
    }
    this.#edits.setFacts(path, from.folder.facts(from.name, status));
    if (status.size >= MIN_BUSY_BYTES) this.separate.push(path);
  }
}

const hasRested = ({ mtime }: Status): boolean =>
  Math.abs(Date.now() - 1_000 * parseInt(mtime)) > REST_MS;
