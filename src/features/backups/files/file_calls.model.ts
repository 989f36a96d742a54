/**
 * The calls from a manager to a node about single files and folders of a stack's backup. `inner` is
 * a path in the named data: empty, or such as `/a/b.txt`.
 */
import { callTable, textThat, UNLIMITED } from "@/src/model/calls/node_call.ts";
import { cleanPath } from "@/src/model/data/task_data.ts";
import { bool, list, obj, opt, str, uint } from "@/src/model/json.ts";
import { DataName } from "@/src/features/volumes/jobs/data_calls.model.ts";
import { snapshot } from "../repository/model/backup_calls.ts";
import { FileFacts, PutResult } from "./backup_files.model.ts";
import { access } from "@/src/features/volumes/replace/model/repository_access.ts";

const inner = textThat(
  (text) => text === "" || (text !== "/" && text === cleanPath(text) && !text.includes("\0")),
  "is not a path inside data",
);
const saved = { access, snapshot, name: DataName, inner };
const search = { access, backups: list(snapshot), name: DataName, inner, slots: list(str) };
const putting = {
  stack: str,
  /** All folders that the stack's containers mount. A container can plant links in them. */
  folders: list(str),
  /** The folders of projects around the restored data. No work folder goes into them. */
  projects: opt(list(str)),
  isDryRun: bool,
};
const common = {
  isPacked: true,
  timeoutMs: UNLIMITED,
  silenceMs: 600_000,
} as const;

export const FILE_CALLS = callTable({
  /** Describes a file, or lists a folder. `Entry` is absent if the snapshot lacks the path. */
  "backup-files": {
    ...common,
    args: obj({ ...saved, pattern: opt(str) }),
    answer: obj({ Entry: opt(FileFacts), Entries: list(FileFacts), Total: uint }),
    isVerbatim: true,
  },
  /** Answers with the first of the `backups` that has the path for one of the replicas `slots`. */
  "backup-find": {
    ...common,
    args: obj(search),
    answer: obj({ Backup: opt(str) }),
  },
  /** The versions of a file, or of a folder's entries that fit, which the first backup lacks. */
  "backup-versions": {
    ...common,
    args: obj({ ...search, pattern: opt(str) }),
    answer: obj({ Versions: list(obj({ ...FileFacts.entries, Backup: str })), IsCut: bool }),
    isVerbatim: true,
  },
  /** Sends a file or folder as a tar archive, in which it has the name `as`. */
  "backup-archive": {
    isPacked: true,
    timeoutMs: 600_000,
    args: obj({ ...saved, as: str }),
    answer: "bytes",
  },
  /**
   * Puts a path back into data that containers may be using. The `spared` paths in it stay.
   * `savedAs` is the data's name in the snapshot.
   */
  "backup-put": {
    ...common,
    args: obj({ ...saved, ...putting, savedAs: opt(DataName), spared: opt(list(inner)) }),
    answer: PutResult,
  },
  /** The same for the files of the kept tree `name@time`, which an earlier put has replaced. */
  "kept-put": {
    ...common,
    args: obj({ ...putting, name: DataName, time: str, spared: list(inner) }),
    answer: PutResult,
  },
  /** The same for the project's own file or folder `path`. The files arrive in pieces. */
  "project-put": {
    ...common,
    args: obj({ ...putting, path: inner, offset: uint, text: str, isLast: bool }),
    answer: obj({ Result: opt(PutResult) }),
  },
});
