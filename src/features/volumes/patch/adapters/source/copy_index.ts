/**
 * The source's index of what the target's trees hold, with the hashes of all blocks, in an SQLite
 * file that outlasts the agent. It is only a cache: without it, the target describes its trees
 * again.
 */
import { DatabaseSync, type SQLInputValue, type StatementSync } from "node:sqlite";
import { FleetError, messageOf, withCause } from "@/src/base/errors.ts";
import { type BytePath, isWithin } from "../../../disks/adapters/byte_paths.ts";
import { blocksIn, bytesOfHashes, hashesOfBytes } from "../files/blocks.ts";
import type { EntryType } from "../files/status.ts";
import { parentOf } from "../files/trees.ts";

/** SQLite takes at most 1 GB in a row. This many hashes take 16 MiB, and cover 32 GiB of a file. */
const HASHES_PER_ROW = 2 * 1024 * 1024;

const DUE_PER_QUERY = 32;

/** A change of an existing table needs another `INDEX_FORMAT` in `patch_sender.ts`. */
const TABLES = `
  pragma locking_mode = exclusive;
  pragma journal_mode = truncate;
  pragma temp_store = memory;
  pragma cache_size = -16384;
  create table if not exists state (json text not null);
  create table if not exists entries (
    path text not null unique, parent text not null, type text not null, size integer not null,
    facts text not null, copy text not null, inode text not null, stamp text not null,
    isProven integer not null, diskBytes integer not null, hashes blob not null
  );
  create index if not exists byParent on entries (parent);
  create index if not exists byCopy on entries (copy);
  create index if not exists byInode on entries (inode);
  create table if not exists moreHashes (
    path text not null, start integer not null, hashes blob not null, primary key (path, start)
  );
  create table if not exists due (
    rank integer, path text, inode text, growth integer, primary key (rank, path)
  ) without rowid;
  create index if not exists dueByInode on due (inode);
  begin;
`;
const COLUMNS = "path, type, size, facts, copy, inode, stamp, isProven, diskBytes";
/** A part's top and all below it. The plus keeps SQLite from going through the order of paths. */
const IN_PART = "(+path = ? or (+path > ? and +path < ?))";

/** One entry of the target's trees. */
export interface Row {
  readonly path: BytePath;
  readonly type: EntryType;
  readonly size: number;
  /** See `keyOfFacts`. */
  readonly facts: string;
  /** Rows with the same text are names of one inode on the target. */
  readonly copy: string;
  /** The source's entry when it was last read. Both are empty if it never was. */
  readonly inode: string;
  readonly stamp: string;
  /** 1 if every later change of the source's entry changes its stamp. */
  readonly isProven: 0 | 1;
  readonly diskBytes: number;
}

/** The source's side of a row that only the target has told of. */
export const UNREAD = { inode: "", stamp: "", isProven: 0, diskBytes: 0 } as const;

/** How far an audit has come: the next entry, and the next block in it. */
export interface Cursor {
  readonly path: BytePath;
  readonly block: number;
}

export interface IndexState {
  /** Names the state of the target's trees that the rows describe. */
  readonly token: string;
  /** The target's two trees take turns, so each has its cursor. The first is the next tree's. */
  readonly cursors: readonly Cursor[];
  readonly auditedAtMs: number;
  /** Whether the last patch has changed no file. */
  readonly wasIdle?: boolean;
  /** For each part, the mounting in which its stamps were taken. Without it, no row is proven. */
  readonly mountings?: readonly string[];
  /** When the last patch began. */
  readonly beganAtMs?: number;
}

/** The order in which due paths are sent. What is gone can serve as a base until the end. */
export const RANKS = { folder: 0, other: 1, gone: 2 } as const;

export interface DuePath {
  readonly rank: number;
  readonly path: BytePath;
  readonly inode: string;
  /** The room that it will take on the target, as far as that is known without reading it. */
  readonly growth: number;
}

export class CopyIndex {
  readonly #file: string;
  readonly #database: DatabaseSync;
  readonly #statements = new Map<string, StatementSync>();
  /** A path that has a folder's row. Most questions are about the same folder as the last. */
  #lastFolder: BytePath | undefined;
  /** The first rows of the table `due`, last first. */
  #nextDue: DuePath[] = [];

  constructor(file: string) {
    this.#file = file;
    this.#database = this.#unlessDamaged(() => new DatabaseSync(file));
    this.#unlessDamaged(() => this.#database.exec(TABLES));
  }

  /** Undoes all changes, unless they were committed. */
  [Symbol.dispose](): void {
    this.#database.close();
  }

  get state(): IndexState {
    const [found] = this.#all<{ json: string }>("select json from state");
    return found ? JSON.parse(found.json) : { token: "", cursors: [], auditedAtMs: 0 };
  }

  set state(state: IndexState) {
    this.#run("delete from state");
    this.#run("insert into state values (?)", JSON.stringify(state));
  }

  commit(state: IndexState): void {
    this.#run("delete from moreHashes where path not in (select path from entries)");
    this.state = state;
    this.#run("commit");
  }

  /** Forgets all about the target's trees. */
  clear(): void {
    this.#run("delete from state");
    this.#run("delete from entries");
    this.#lastFolder = undefined;
  }

  get(path: BytePath): Row | undefined {
    return this.#all<Row>(`select ${COLUMNS} from entries where path = ?`, path)[0];
  }

  isFolder(path: BytePath): boolean {
    if (path !== this.#lastFolder && this.get(path)?.type !== "folder") return false;
    this.#lastFolder = path;
    return true;
  }

  hashesOf(path: BytePath): BigUint64Array<ArrayBuffer> {
    const [row] = this.#all<{ size: number; hashes: Uint8Array }>(
      "select size, hashes from entries where path = ?",
      path,
    );
    const first = hashesOfBytes(row?.hashes ?? new Uint8Array());
    if (!row || first.length !== HASHES_PER_ROW) return first;
    const hashes = new BigUint64Array(blocksIn(row.size));
    hashes.set(first);
    for (let start = HASHES_PER_ROW; start < hashes.length; start += HASHES_PER_ROW) {
      const query = "select hashes from moreHashes where path = ? and start = ?";
      const [more] = this.#all<{ hashes: Uint8Array }>(query, path, start);
      hashes.set(hashesOfBytes(more!.hashes), start);
    }
    return hashes;
  }

  /** The rows in a folder, with only what a walk needs of each. */
  childrenOf(path: BytePath): Map<BytePath, Pick<Row, "stamp" | "isProven">> {
    const rows = this.#all<Row>("select path, stamp, isProven from entries where parent = ?", path);
    return new Map(rows.map((row) => [row.path, row]));
  }

  countIn(folder: BytePath): number {
    return this.#number("select count(*) from entries where parent = ?", folder);
  }

  hasAtLeast(count: number): boolean {
    return this.#number("select count(*) from (select 1 from entries limit ?)", count) === count;
  }

  /** The rows from this path on, in the order of their paths. */
  rowsFrom(path: BytePath, limit: number): Row[] {
    const query = `select ${COLUMNS} from entries where path >= ? order by path limit ?`;
    return this.#all(query, path, limit);
  }

  /** The rows of a part with the latest ctimes, newest first. */
  newestOf(part: number, limit: number): (Pick<Row, "path" | "stamp"> & { seconds: number })[] {
    // A stamp is `INODE SECONDS.NANOSECONDS SIZE`.
    const numberAfter = (sign: string) =>
      `cast(substr(stamp, instr(stamp, '${sign}') + 1) as integer)`;
    const query = `select path, stamp, ${numberAfter(" ")} as seconds from entries
      where ${IN_PART} order by seconds desc, ${numberAfter(".")} desc limit ?`;
    return this.#all(query, ...boundsOf(part), limit);
  }

  /** All names of one inode on the target. */
  namesOfCopy(copy: string): BytePath[] {
    return this.#paths("select path from entries where copy = ?", copy);
  }

  hasOtherName(copy: string, path: BytePath): boolean {
    const others = "select 1 from entries where copy = ? and path <> ?";
    return this.#number(`select exists (${others})`, copy, path) === 1;
  }

  /** The paths at which the source had an inode with this number, on any of its disks. */
  pathsOfInode(inode: string): BytePath[] {
    return this.#paths("select path from entries where inode = ?", inode);
  }

  /** The entries of a part that are no folders. */
  totalsOf(part: number): { files: number; bytes: number; diskBytes: number } {
    const sums = "count(*) as files, total(size) as bytes, total(diskBytes) as diskBytes";
    // The plus keeps SQLite from reading the whole table in the order of its paths.
    const where = "+path > ? and +path < ? and type <> 'folder'";
    const query = `select ${sums} from entries where ${where}`;
    return { ...this.#all<ReturnType<CopyIndex["totalsOf"]>>(query, ...below(`${part}`))[0]! };
  }

  /** Also drops the rows below the path, if it is no folder. */
  put(row: Row, hashes: BigUint64Array<ArrayBuffer> = new BigUint64Array()): void {
    const { path, type, size, facts, copy, inode, stamp, isProven, diskBytes } = row;
    const bytesFrom = (start: number) =>
      bytesOfHashes(hashes.subarray(start, start + HASHES_PER_ROW));
    if (type !== "folder") this.#removeBelow(path);
    this.#run(
      `insert or replace into entries (${COLUMNS}, parent, hashes)
        values (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, coalesce(?, x''))`,
      ...[path, type, size, facts, copy, inode, stamp, isProven, diskBytes],
      parentOf(path),
      bytesFrom(0),
    );
    for (let start = HASHES_PER_ROW; start < hashes.length; start += HASHES_PER_ROW) {
      this.#run(
        "insert or replace into moreHashes values (?, ?, ?)",
        path,
        start,
        bytesFrom(start),
      );
    }
  }

  /** Makes the next walk that reaches the entry read it. */
  distrust(path: BytePath): void {
    this.#run("update entries set isProven = 0 where path = ?", path);
  }

  /** The same for all entries of a part. */
  distrustPart(part: number): void {
    this.#run(`update entries set isProven = 0 where ${IN_PART}`, ...boundsOf(part));
  }

  /** Drops a row, and all below it. */
  remove(path: BytePath): void {
    this.#run("delete from entries where path = ?", path);
    this.#removeBelow(path);
  }

  markDue({ rank, path, inode, growth }: DuePath): void {
    this.#nextDue = [];
    this.#run("insert or replace into due values (?, ?, ?, ?)", rank, path, inode, growth);
  }

  /**
   * Takes the first due path. A folder comes before what is in it.
   * @param fromRank must stay the same until no path is left
   */
  takeDue(fromRank: number = RANKS.folder): DuePath | undefined {
    const query = "select * from due where rank >= ? order by rank, path limit ?";
    if (this.#nextDue.length === 0) {
      this.#nextDue = this.#all<DuePath>(query, fromRank, DUE_PER_QUERY).reverse();
    }
    const due = this.#nextDue.pop();
    if (due) this.#run("delete from due where rank = ? and path = ?", due.rank, due.path);
    return due;
  }

  duePathsOfInode(inode: string): BytePath[] {
    return this.#paths("select path from due where inode = ?", inode);
  }

  markSent(path: BytePath): void {
    this.#nextDue = this.#nextDue.filter((due) => due.rank !== RANKS.other || due.path !== path);
    this.#run("delete from due where rank = ? and path = ?", RANKS.other, path);
  }

  dueGrowthOf(part: number): number {
    const query = "select total(growth) from due where path > ? and path < ?";
    return this.#number(query, ...below(`${part}`));
  }

  #removeBelow(path: BytePath): void {
    if (this.#lastFolder && isWithin(this.#lastFolder, path)) this.#lastFolder = undefined;
    this.#run("delete from entries where path > ? and path < ?", ...below(path));
  }

  #paths(query: string, ...values: SQLInputValue[]): BytePath[] {
    return this.#all<{ path: BytePath }>(query, ...values).map(({ path }) => path);
  }

  #number(query: string, ...values: SQLInputValue[]): number {
    return Object.values(this.#all<Record<string, number>>(query, ...values)[0]!)[0]!;
  }

  #all<T>(query: string, ...values: SQLInputValue[]): T[] {
    return this.#unlessDamaged(() => this.#prepared(query).all(...values) as T[]);
  }

  #run(query: string, ...values: SQLInputValue[]): void {
    this.#unlessDamaged(() => this.#prepared(query).run(...values));
  }

  /** A damaged index is deleted, so that only one patch fails by it. */
  #unlessDamaged<T>(act: () => T): T {
    try {
      return act();
    } catch (error) {
      const reason = messageOf(error);
      if (/malformed|not a database/.test(reason)) Deno.removeSync(this.#file);
      throw new FleetError("unavailable", withCause(`the index ${this.#file} has failed`, reason));
    }
  }

  #prepared(query: string): StatementSync {
    if (!this.#statements.has(query)) this.#statements.set(query, this.#database.prepare(query));
    return this.#statements.get(query)!;
  }
}

/** All paths below a folder lie between these two, because `0` follows `/`. */
const below = (folder: BytePath): [string, string] => [`${folder}/`, `${folder}0`];

/** The values for {@link IN_PART}. */
const boundsOf = (part: number): string[] => [`${part}`, ...below(`${part}`)];
