/**
 * Judges the data of a proof. An empty database starts and is healthy, so a start alone proves
 * nothing. Each function returns the first objection, or undefined if it has none.
 */
import { lossText } from "@/src/features/backups/records/model/losses.ts";
import type { ProofResult } from "@/src/features/backups/records/model/proof.ts";
import type { StackBackup } from "@/src/features/backups/records/model/stack_backup.ts";
import { dataTitle, isFolder, overlaps } from "@/src/model/data/task_data.ts";
import type { ServerReport, Survey } from "../proof_calls.model.ts";
import { withCause } from "@/src/base/errors.ts";

/** Why a backup is not proven. */
export interface Objection {
  readonly Outcome: "failed" | "unprovable" | "interrupted";
  readonly Reason: string;
  readonly Log?: string;
}

export const failed = (Reason: string): Objection => ({ Outcome: "failed", Reason });
export const unprovable = (Reason: string): Objection => ({ Outcome: "unprovable", Reason });
export const interrupted = (Reason: string): Objection => ({ Outcome: "interrupted", Reason });

/** A survey of the clone's data. `original` is the name that the data has in the backup. */
export type NamedSurvey = Survey & { readonly original: string };

type Counts = Pick<ProofResult, "Volumes" | "Folders" | "Files">;

/** Data that several nodes have under one name counts once. */
export function countsOf(surveys: readonly Survey[]): Counts {
  const distinct = [...new Map(surveys.map((survey) => [survey.name, survey])).values()];
  const paths = distinct.filter(({ name }) => isFolder(name));
  const Files = paths.filter(({ isFile }) => isFile).length;
  return { Volumes: distinct.length - paths.length, Folders: paths.length - Files, Files };
}

/** A database server of the clone. */
export interface Server extends ServerReport {
  /** The service's key in the compose file. */
  readonly service: string;
  /** The volumes and folders that its container mounts. */
  readonly mounts: readonly string[];
}

export interface DataFacts {
  /** The data as the backup has it, and after the app has started on it. */
  readonly restored: readonly NamedSurvey[];
  readonly started: readonly NamedSurvey[];
  readonly servers: readonly Server[];
  /** The services whose own check has passed. */
  readonly checked: readonly string[];
}

/** `app.db in volume shop_data`. */
function fileTitle({ original }: NamedSurvey, path: string): string {
  if (path === "" || path === ".") return dataTitle(original);
  return isFolder(original) ? `${original}/${path}` : `${path} in ${dataTitle(original)}`;
}

/** What the list of backups knows already. A loss counts until a person has seen it. */
export function objectionToListing({ Lost = [], Missing }: StackBackup): Objection | undefined {
  if (Missing) return failed(`it lacks ${Missing.map(dataTitle).join(", ")}`);
  const loss = Lost.find(({ IsUsual, IsSlight, IsTold }) => !IsUsual && !IsSlight && !IsTold);
  return loss && failed(`${lossText(loss)}; if that is intended, back the app up by hand`);
}

/** What is wrong with the restored files, whatever the app makes of them. */
export function objectionToFiles(restored: readonly NamedSurvey[]): Objection | undefined {
  for (const survey of restored) {
    const damaged = survey.sqliteFiles.find(({ state }) => state === "damaged");
    if (damaged) {
      return failed(
        withCause(`the SQLite file ${fileTitle(survey, damaged.path)} is damaged`, damaged.why),
      );
    }
    const dump = survey.dumps.find(({ isEmpty }) => isEmpty);
    if (dump) return failed(`the dump ${fileTitle(survey, dump.path)} is empty`);
  }
  return undefined;
}

/** The first server in this state. */
export function objectionToServers(
  servers: readonly Server[],
  state: "damaged" | "starting",
): Objection | undefined {
  const server = servers.find((server) => server.state === state);
  if (!server) return undefined;
  const what = state === "damaged"
    ? withCause("is damaged", server.why)
    : "does not open its files";
  return failed(`${server.kind} in ${server.service} ${what}`);
}

/** Whether the running app has the data of its backup, and that data is more than nothing. */
export function objectionToContent(facts: DataFacts): Objection | undefined {
  return newServer(facts) ?? newSqliteFile(facts) ?? emptiness(facts) ?? unopenedFolder(facts);
}

const hasDump = ({ restored }: DataFacts): boolean => restored.some(({ dumps }) => dumps[0]);

function newServer(facts: DataFacts): Objection | undefined {
  // A service's own check can load a dump, and so knows better what the server must have.
  const server = facts.servers
    .find((server) => !facts.checked.includes(server.service) && isNewlyMade(server, facts));
  if (!server) return undefined;
  const title = `${server.kind} in ${server.service}`;
  if (!hasDump(facts)) return failed(`${title} has started with a new, empty database`);
  return unprovable(
    `the backup has only a dump of ${title}: load it with the label fleet.backup.test`,
  );
}

/** Whether the server had no folder in the backup, or has made another one. */
function isNewlyMade({ kind, mounts }: Server, { restored, started }: DataFacts): boolean {
  const folderCount = (surveys: readonly Survey[]) =>
    surveys.filter(({ name }) => mounts.some((mount) => overlaps(mount, name)))
      .flatMap(({ servers }) => servers)
      .filter((folder) => folder.kind === kind).length;
  return folderCount(restored) === 0 || folderCount(started) > folderCount(restored);
}

const databasesOf = ({ restored, servers }: DataFacts) => [
  ...servers,
  ...restored.flatMap(({ sqliteFiles }) => sqliteFiles),
];

/** An app with a filled database may well make another one at its start, such as a cache. */
function newSqliteFile(facts: DataFacts): Objection | undefined {
  if (databasesOf(facts).some(({ state }) => state !== "empty")) return undefined;
  for (const survey of facts.started) {
    const before = facts.restored.find(({ name }) => name === survey.name)?.sqliteFiles ?? [];
    const made = survey.sqliteFiles.find(({ path }) => !before.some((file) => file.path === path));
    if (made) return failed(`the app has started with a new ${fileTitle(survey, made.path)}`);
  }
  return undefined;
}

/** With a check of the owner, that check says how much data the app must have. */
function emptiness(facts: DataFacts): Objection | undefined {
  const { restored, started, servers, checked } = facts;
  const server = servers.find(({ state, service }) =>
    state === "empty" && !checked.includes(service)
  );
  if (server) return failed(`${server.kind} in ${server.service} has no rows`);
  if (checked.length > 0 || restored.length === 0) return undefined;
  if (!restored.some(({ hasContent }) => hasContent)) {
    // The live app would have written the same files, so the backup lacks them.
    return started.some(({ hasContent }) => hasContent)
      ? failed("all its volumes and folders were empty, and the app has filled them anew")
      : unprovable("all its volumes and folders are empty");
  }
  if (databasesOf(facts).some(({ state }) => state !== "empty")) return undefined;
  const survey = restored.find(({ sqliteFiles }) => sqliteFiles[0]);
  return survey && failed(`${fileTitle(survey, survey.sqliteFiles[0]!.path)} has no rows`);
}

/** The first folder of a database for which no server of its kind runs. */
export function unopenedFolder(
  { restored, servers }: Pick<DataFacts, "restored" | "servers">,
): Objection | undefined {
  for (const survey of restored) {
    const folder = survey.servers.find(({ kind }) => !servers.some((one) => one.kind === kind));
    if (!folder) continue;
    return unprovable(`no service opens ${folder.kind} in ${fileTitle(survey, folder.path)}`);
  }
  return undefined;
}
