/**
 * Stores the record of a stack's backup as a snapshot, and reads it back. The managers encrypt it,
 * and send and fetch it in pieces, because a call to a node has a limited size.
 */
import { factsOf, FleetError } from "@/src/base/errors.ts";
import type { RepositoryAccess } from "./repository/model/backup_repository.ts";
import { isSnapshotId } from "./records/model/snapshot.ts";
import { MAX_RECORD_CHARS, PIECE_CHARS, type RecordPiece } from "./records/model/stack_backup.ts";
import type { Restic } from "./repository/adapters/restic.ts";
import { checkRestorable, readSnapshot } from "./checks/adapters/restorable.ts";
import { HAS, NEEDS, PARTIAL, RECORD, VERSION } from "./repository/adapters/tag_names.ts";
import { missingTags, type Origin, originTags, tagArgs } from "./repository/adapters/write_tags.ts";

const FILE = "stack.sealed";
/** The length of a piece that `read` returns. It is long, because each costs a run of restic. */
const ANSWER_CHARS = 3 * PIECE_CHARS;

export class StackRecords {
  readonly #open: (access: RepositoryAccess) => Restic;
  /** The pieces of the record that have arrived. The cluster makes only one backup at a time. */
  #received = "";

  constructor(open: (access: RepositoryAccess) => Restic) {
    this.#open = open;
  }

  /**
   * Takes the next piece of a record. The last piece stores the record, and returns its snapshot's
   * id. Earlier pieces return an empty text.
   * @throws FleetError invalid, unavailable
   */
  async write(
    origin: Origin,
    { offset, text = "", last }: RecordPiece,
    signal: AbortSignal,
  ): Promise<string> {
    if (offset > this.#received.length) throw new FleetError("unavailable", "a piece is missing");
    // A piece that is sent again replaces its first copy.
    const record = this.#received.slice(0, offset) + text;
    const partIds = last?.parts ?? [];
    if (record.length > MAX_RECORD_CHARS || !partIds.every(isSnapshotId)) {
      throw new FleetError("invalid", "this is not the record of a stack");
    }
    if (!last) {
      this.#received = record;
      return "";
    }
    this.#received = "";
    return await this.#store(origin, record, recordTags(origin, last), signal);
  }

  async #store(
    origin: Origin,
    record: string,
    tags: readonly string[],
    signal: AbortSignal,
  ): Promise<string> {
    // With `--force`, restic does not read all snapshots in search of a parent.
    const source = ["--force", "--stdin", "--stdin-filename", FILE];
    // The host of a volume's snapshot is its name. With the `@`, no volume has this one.
    const args = ["backup", "--json", ...source, "--host", `${origin.stack}@`, ...tagArgs(tags)];
    let snapshotId: string | undefined;
    await this.#open(origin.access).command(args, {
      signal,
      input: new TextEncoder().encode(record),
      onLine: (line) => {
        if (line.includes('"summary"')) snapshotId = JSON.parse(line).snapshot_id;
      },
    });
    if (snapshotId !== undefined) return snapshotId;
    throw new FleetError("unavailable", "restic ended without a snapshot");
  }

  /**
   * Returns the piece of a record that begins at `offset`.
   * @throws FleetError invalid if the record is damaged
   */
  async read(
    access: RepositoryAccess,
    snapshot: string,
    offset: number,
    signal: AbortSignal,
  ): Promise<{ Text: string; IsLast: boolean }> {
    let text = "";
    const decoder = new TextDecoder();
    const onBytes = (bytes: Uint8Array): void => {
      text += decoder.decode(bytes, { stream: true });
      if (text.length <= MAX_RECORD_CHARS) return;
      throw new FleetError("invalid", `snapshot ${snapshot} is not the record of a stack`);
    };
    // Without `--quiet`, an old restic prints notes on its cache before the file.
    const args = ["dump", snapshot, `/${FILE}`, "--quiet"] as const;
    const restic = this.#open(access);
    await readSnapshot(restic, args, { signal, onBytes }).catch(async (error: unknown) => {
      // restic's words do not show every damage as such.
      if (!factsOf(error)?.isUnread) await checkRestorable(restic, [snapshot], signal);
      throw error;
    });
    const end = offset + ANSWER_CHARS;
    return { Text: text.slice(offset, end), IsLast: end >= text.length };
  }
}

/** The tags say where the record comes from, which snapshots it needs, and what is missing. */
function recordTags(
  origin: Origin,
  { parts, version, images = [] }: NonNullable<RecordPiece["last"]>,
): string[] {
  const tags = [RECORD, ...originTags(origin.access, origin.node, origin.stack)];
  tags.push(...parts.map((id) => HAS + id), ...images.map((id) => NEEDS + id));
  if (origin.missing?.length) tags.push(PARTIAL, ...missingTags(origin));
  if (version !== undefined) tags.push(VERSION + Number(version));
  return tags;
}
