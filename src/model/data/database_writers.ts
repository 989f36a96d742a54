/**
 * Recognizes database servers, and the mounts in which they keep their files, by a container's
 * image, command and mount paths.
 */
import type { TaskSpec } from "../services/service_spec.ts";
import { cleanPath, commonMounts } from "./task_data.ts";
import { programOf, type Writer } from "./writer.ts";

/** Databases keep their files here, also those whose images have different names. */
const STATE_PATH = /^\/(var\/lib|data\/db|bitnami)(\/|$)/;
/** Only databases use these paths, and none of them survives a second server on its files. */
const DATABASE_PATH = new RegExp(
  "^(/var/lib/(postgresql|pgsql)(/[0-9]+)?(/data|/docker|/main)?(/pgdata)?|/var/lib/(mysql|mongodb)|" +
    "/data/db|/bitnami/(postgresql|mysql|mariadb|mongodb)(/data)?)/?$",
);
const DATABASE_PROGRAM =
  /^(postgres(ql)?|postgis|pgvector|pgvecto-rs|timescaledb(-ha)?|mysql(-server)?|mariadb|percona(-server)?|mongo(db)?|redis(-stack(-server)?)?|valkey|keydb)$/;
/** The images of databases start their server without a command, or with flags only. */
const SERVER_COMMAND =
  /^(\S*entrypoint\S* ?)?($|-|(\S*\/)?(postgres|mysqld|mariadbd|mongod|(redis|valkey|keydb)-server)( |$))/;

export const isDatabaseServer = (writer: Writer): boolean =>
  DATABASE_PROGRAM.test(programOf(writer.image)) && startsServer(writer);

export const startsServer = ({ command = "" }: Writer): boolean => SERVER_COMMAND.test(command);

/**
 * Whether the spec says that a database keeps its files in this mount, unlike its dumps or logs.
 */
export function keepsDatabase(spec: TaskSpec, writer: Writer): boolean {
  const { target, otherData = [] } = writer;
  const isDatabasePath = (path: string) => DATABASE_PATH.test(path) || hasPgData(spec, path);
  if (isDatabasePath(target)) return true;
  if (!isDatabaseServer(writer)) return false;
  const isInOtherMount = commonMounts(spec).some((mount) => isDatabasePath(mount.target));
  if (isInOtherMount) return false;
  return target === "/data" || otherData.length === 0;
}

/** Whether the image or `PGDATA` says that this is a database, wherever its mount is. */
export const runsDatabase = (spec: TaskSpec, { image, target }: Writer): boolean =>
  DATABASE_PROGRAM.test(programOf(image)) || hasPgData(spec, target);

/**
 * Whether the volume or folder `name` has the writer's own database. That is so if it has a
 * database's files, and none of the writer's other data has. Otherwise the database here may only
 * be one of the files that the writer manages, such as Calibre's index among the media.
 * @param hasDatabaseFiles whether the node has seen a database's files in a volume or folder
 */
export const holdsOwnDatabase = (
  name: string,
  { otherData = [] }: Writer,
  hasDatabaseFiles: (name: string) => boolean,
): boolean => hasDatabaseFiles(name) && !otherData.some(hasDatabaseFiles);

/** Whether all writers mount the data at a path that only databases use. */
export const areDatabases = (...writers: Writer[]): boolean =>
  writers.every(({ target }) => DATABASE_PATH.test(target));

export const mountStatePaths = (...writers: Writer[]): boolean =>
  writers.every(({ target }) => STATE_PATH.test(target));

/** Whether the variable `PGDATA` puts the files of PostgreSQL at or below `target`. */
function hasPgData(spec: TaskSpec, target: string): boolean {
  const variable = spec.ContainerSpec?.Env?.findLast((entry) => entry.startsWith("PGDATA="));
  if (variable === undefined) return false;
  const folder = variable.slice("PGDATA=".length);
  return `${cleanPath(folder)}/`.startsWith(`${cleanPath(target)}/`);
}
