/** The calls with which the leader has a node examine the data and the containers of a proof. */
import { callTable, maybe, UNLIMITED } from "@/src/model/calls/node_call.ts";
import { bool, type Infer, int, list, obj, oneOf, opt, str } from "@/src/model/json.ts";
import { DataName } from "@/src/features/volumes/jobs/data_calls.model.ts";

export const ServerKind = oneOf(["PostgreSQL", "MariaDB"]);
export type ServerKind = Infer<typeof ServerKind>;

/**
 * What a read of a whole database has found. `filled`: some table has rows. `unread`: fleet could
 * not read it, for a reason that is no sign of damage, such as a refused login.
 */
const DATABASE_STATES = ["filled", "empty", "damaged", "unread"] as const;

export const SqliteReport = obj({ state: oneOf(DATABASE_STATES), why: opt(str) });
export type SqliteReport = Infer<typeof SqliteReport>;

/** What a volume or folder has. Paths are relative to it, and empty if it is a single file. */
const Survey = obj({
  name: str,
  isFile: bool,
  hasContent: bool,
  /** The folders of database servers. */
  servers: list(obj({ kind: ServerKind, path: str })),
  sqliteFiles: list(obj({ path: str, ...SqliteReport.entries })),
  /** The newest dump of each folder, if it is recent. */
  dumps: list(obj({ path: str, isEmpty: bool })),
});
export type Survey = Infer<typeof Survey>;

const ServerReport = obj({
  kind: ServerKind,
  state: oneOf([...DATABASE_STATES, "starting"]),
  why: opt(str),
});
export type ServerReport = Infer<typeof ServerReport>;

export const PROOF_CALLS = callTable({
  /** With `backupAt`, no container may use the data yet, and SQLite files and dumps are read. */
  "proof-survey": {
    isPacked: true,
    isVerbatim: true,
    timeoutMs: UNLIMITED,
    args: obj({ name: DataName, backupAt: opt(str) }),
    answer: Survey,
  },
  /** Reads all tables of the container's database server. Answers with nothing if it runs none. */
  "proof-server": {
    timeoutMs: UNLIMITED,
    args: obj({ container: str }),
    answer: maybe(ServerReport),
  },
  /** The names outside the clone that the service's tasks have asked for. */
  "proof-refused-names": { timeoutMs: 10_000, args: obj({ service: str }), answer: list(str) },
  /** Runs the owner's check in the container's shell. Answers with nothing if it passes. */
  "proof-command": {
    isPacked: true,
    timeoutMs: UNLIMITED,
    args: obj({ container: str, line: str, user: opt(str) }),
    answer: maybe(obj({ code: int, output: str })),
  },
});
