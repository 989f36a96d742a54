import { shellWord } from "../../src/base/shell_words.ts";
import { dataTitle } from "../../src/model/task_data.ts";
import type { ApiClient } from "../client.ts";
import { ConnectError } from "../client.ts";
import { ok, warning } from "./findings.ts";
import type { Finding } from "./findings.ts";

/** The backed-up volumes in the answer to `GET /fleet/repository`. */
interface Backups {
  readonly Volumes?: readonly {
    readonly Name: string;
    readonly Problem?: string;
    readonly Note?: string;
  }[];
}

/**
 * Returns a warning for each volume whose backups have a problem or a note. If there are no
 * warnings, returns a single finding that says the backups are up to date.
 */
function backupFindings({ Volumes = [] }: Backups): Finding[] {
  const found = Volumes.flatMap(({ Name, Problem, Note }) => {
    const text = Problem ?? Note;
    // A backup by hand would make data that began empty the newest snapshot.
    const isDoubtful = text?.includes("fleet volume restore") ?? false;
    const fix = `fleet volume ${isDoubtful ? "snapshots" : "backup"} ${shellWord(Name)}`;
    return text === undefined ? [] : [warning(dataTitle(Name), text, fix)];
  });
  if (found.length > 0 || Volumes.length === 0) return found;
  return [ok("cluster", `backups of volumes are up to date (${Volumes.length})`)];
}

/**
 * Checks the backups. If the manager responds with an error, nothing is reported: it may simply run
 * an older version that does not support backups.
 */
export async function backups(client: ApiClient): Promise<Finding[]> {
  return backupFindings(
    await client.get<Backups>("/fleet/repository").catch((error: unknown) => {
      if (error instanceof ConnectError) throw error;
      return {};
    }),
  );
}
