/** A node's handlers for the leader's calls during a proof (`proof_calls.model.ts`). */
import { EngineError } from "@/src/adapters/docker/engine_error.ts";
import { failureOf } from "@/src/adapters/docker/run_in_container.ts";
import { Reader } from "@/src/adapters/reader/reader.ts";
import { messageOf } from "@/src/base/errors.ts";
import { timeMs } from "@/src/model/meta.ts";
import { type NodeCalls, serveCalls } from "@/src/roles/exchange/node_calls.ts";
import { readerCommand, type ReaderJobs } from "@/src/wiring/file_reader.ts";
import type { Host } from "@/src/features/node_part.ts";
import type { LocalData } from "@/src/features/volumes/inventory/adapters/local_data.ts";
import type { readSqlite } from "./adapters/read_sqlite.ts";
import { readServer } from "./adapters/read_server.ts";
import { surveyData } from "./adapters/survey_data.ts";
import { PROOF_CALLS, type SqliteReport } from "./proof_calls.model.ts";

declare module "@/src/wiring/file_reader.ts" {
  interface ReaderJobs {
    readSqlite(path: string): Promise<ReturnType<typeof readSqlite>>;
  }
}

/** A database takes far longer than a compose file, so it gets a process of its own. */
const SQLITE_LIMITS = { memoryMib: 512, cpuSeconds: 1_800, timeoutMs: 3_600_000, idleMs: 1_000 };

export function proofCalls(
  { engine, tasks }: Pick<Host, "engine" | "tasks">,
  data: LocalData,
): NodeCalls {
  const reader = new Reader<Readonly<ReaderJobs>>(readerCommand(SQLITE_LIMITS));
  const readInChild = (path: string, signal: AbortSignal): Promise<SqliteReport> =>
    reader.run({ name: "proofs", signal }, "readSqlite", path)
      .catch((error: unknown) => ({ state: "unread", why: messageOf(error) }));
  return serveCalls(PROOF_CALLS, {
    "proof-survey": async ({ name, backupAt }, { signal }) => {
      const deep = backupAt === undefined ? undefined : {
        backupMs: timeMs(backupAt),
        readSqlite: (path: string) => readInChild(path, signal),
      };
      return await surveyData(await data.find(name, signal), deep, signal);
    },
    "proof-server": ({ container }, { signal }) =>
      readServer(engine, container, signal).catch((error) => ifEnded(error, undefined)),
    "proof-refused-names": async ({ service }) => await tasks()?.refusedNames(service) ?? [],
    "proof-command": ({ container, line, user }, { signal }) =>
      failureOf(engine, container, { command: ["sh", "-c", line], user }, signal).catch((error) =>
        ifEnded(error, { code: 1, output: "the container does not run" })
      ),
  });
}

/** A container can end at any time. The judge of its service says whether that is a failure. */
function ifEnded<T>(error: unknown, answer: T): T {
  if (error instanceof EngineError && [404, 409].includes(error.status)) return answer;
  throw error;
}
