import { type Compilable, type SchemaModule, sql } from "kysely";

/**
 * Tables of a manager's raft log. All blobs are encrypted. A blob can only be decrypted together
 * with the other values of its row, so a changed value or a moved blob is detected.
 */
export interface RaftSchema {
  raft_entry: { idx: number; term: number; type: "normal" | "conf"; record: Uint8Array };
  /** One row that says what the other tables must contain, so that missing records are detected. */
  raft_state: {
    id: 1;
    term: number;
    vote: string;
    commit_index: number;
    /** Index and term of the entry before the first one in the log. */
    base_index: number;
    base_term: number;
    last_index: number;
    /**
     * Number of the log's transactions so far. Each entry after `last_index` is one more.
     * The count is also kept in a file beside the database (`write_mark.ts`). If the
     * count in that file is higher, the database has lost writes.
     */
    writes: number;
    seal: Uint8Array;
  };
  /** At most one row. The snapshot's data is in `raft_snapshot_part`. */
  raft_snapshot: { idx: number; term: number; conf: string; parts: number; seal: Uint8Array };
  raft_snapshot_part: { idx: number; part: number; record: Uint8Array };
  /**
   * At most one row. It records what this node knows about each other member, such as the latest
   * start of the member's process, and the commit index that the member has persisted.
   */
  raft_memory: { id: 1; record: Uint8Array };
}

/** The table of a node's tasks. Its blobs are encrypted. */
export interface WorkerSchema {
  worker_task: { id: string; record: Uint8Array; status: Uint8Array | null };
}

/**
 * One step in a schema's history. Never change a released step: it has already been applied to
 * existing files.
 */
export type Migration = (schema: SchemaModule) => readonly Compilable[];

export interface FileFormat {
  /** SQLite's application_id, which identifies the kind of file. */
  readonly applicationId: number;
  /** What error messages call this kind of file. */
  readonly what: string;
  /** The file's user_version is the number of applied migrations. */
  readonly migrations: readonly Migration[];
}

const STRICT = sql`strict`;

export const RAFT_FORMAT: FileFormat = {
  applicationId: 0x666c7201,
  what: "raft log",
  migrations: [
    (schema) => [
      schema.createTable("raft_entry")
        .addColumn("idx", "integer", (column) => column.primaryKey())
        .addColumn("term", "integer", (column) => column.notNull())
        .addColumn("type", "text", (column) => column.notNull())
        .addColumn("record", "blob", (column) => column.notNull())
        .modifyEnd(STRICT),
      schema.createTable("raft_state")
        .addColumn("id", "integer", (column) => column.primaryKey().check(sql`id = 1`))
        .addColumn("term", "integer", (column) => column.notNull())
        .addColumn("vote", "text", (column) => column.notNull())
        .addColumn("commit_index", "integer", (column) => column.notNull())
        .addColumn("base_index", "integer", (column) => column.notNull())
        .addColumn("base_term", "integer", (column) => column.notNull())
        .addColumn("last_index", "integer", (column) => column.notNull())
        .addColumn("writes", "integer", (column) => column.notNull())
        .addColumn("seal", "blob", (column) => column.notNull())
        .modifyEnd(STRICT),
      schema.createTable("raft_snapshot")
        .addColumn("idx", "integer", (column) => column.primaryKey())
        .addColumn("term", "integer", (column) => column.notNull())
        .addColumn("conf", "text", (column) => column.notNull())
        .addColumn("parts", "integer", (column) => column.notNull())
        .addColumn("seal", "blob", (column) => column.notNull())
        .modifyEnd(STRICT),
      schema.createTable("raft_snapshot_part")
        .addColumn("idx", "integer", (column) => column.notNull())
        .addColumn("part", "integer", (column) => column.notNull())
        .addColumn("record", "blob", (column) => column.notNull())
        .addPrimaryKeyConstraint("raft_snapshot_part_key", ["idx", "part"])
        .modifyEnd(STRICT),
    ],
    (schema) => [
      schema.createTable("raft_memory")
        .addColumn("id", "integer", (column) => column.primaryKey().check(sql`id = 1`))
        .addColumn("record", "blob", (column) => column.notNull())
        .modifyEnd(STRICT),
    ],
  ],
};

export const WORKER_FORMAT: FileFormat = {
  applicationId: 0x666c7701,
  what: "task table",
  migrations: [
    (schema) => [
      schema.createTable("worker_task")
        .addColumn("id", "text", (column) => column.primaryKey().notNull())
        .addColumn("record", "blob", (column) => column.notNull())
        .addColumn("status", "blob")
        .modifyEnd(STRICT),
    ],
  ],
};
