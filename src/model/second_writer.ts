/** Which containers keep a task from starting, because they write to its data. */
import type { TaskSpec } from "./service_spec.ts";
import { cleanPath, commonMounts } from "./task_data.ts";

/** A container's writable mount of some data. */
export interface Writer {
  readonly image: string;
  /** The path in the container. */
  readonly target: string;
}

export interface PlainWriter extends Writer {
  /** It has a restart policy or is a service of Compose, unlike one of `docker compose run`. */
  readonly isLasting: boolean;
  /** It mounts a folder inside or around the data. */
  readonly isPart?: boolean | undefined;
}

/** Databases keep their files here, also those whose images have different names. */
const STATE_PATH = /^\/(var\/lib|data\/db|bitnami)(\/|$)/;
/** Only databases use these paths, and none of them survives a second server on its files. */
const DATABASE_PATH = new RegExp(
  "^(/var/lib/(postgresql|pgsql)(/[0-9]+)?(/data|/docker|/main)?(/pgdata)?|/var/lib/(mysql|mongodb)|" +
    "/data/db|/bitnami/(postgresql|mysql|mariadb|mongodb)(/data)?)/?$",
);

/** The last part of an image's name, without its tag or digest. */
const programOf = (image: string): string => image.replace(/@.*/, "").replace(/.*\/|:[^/]*$/g, "");

/**
 * Whether a running container that writes to a task's data can damage it. A lasting container of
 * another program is a neighbour: people share media or certificates like that on purpose.
 * So is a file manager or a shell that mounts the folder around the data.
 */
export const isSecondWriter = (task: Writer, other: PlainWriter): boolean =>
  other.isPart
    ? areDatabases(task, other)
    : !other.isLasting || programOf(task.image) === programOf(other.image) ||
      keepState(task, other);

export const areDatabases = (...writers: Writer[]): boolean =>
  writers.every(({ target }) => DATABASE_PATH.test(target));

const DATABASE_PROGRAM =
  /^(postgres(ql)?|postgis|pgvector|pgvecto-rs|timescaledb(-ha)?|mysql(-server)?|mariadb|percona(-server)?|mongo(db)?|redis(-stack(-server)?)?|valkey|keydb)$/;

/** Whether the image or `PGDATA` says that this is a database, wherever its mount is. */
export function runsDatabase(spec: TaskSpec, { image, target }: Writer): boolean {
  const folder = spec.ContainerSpec?.Env?.findLast((one) => one.startsWith("PGDATA="))?.slice(7);
  return DATABASE_PROGRAM.test(programOf(image)) ||
    folder !== undefined && `${cleanPath(folder)}/`.startsWith(`${cleanPath(target)}/`);
}

const keepState = (...writers: Writer[]): boolean =>
  writers.every(({ target }) => STATE_PATH.test(target));

export interface ServiceWriter extends Writer {
  readonly command: string;
}

export function writerOf(spec: TaskSpec | undefined, data: string): ServiceWriter | undefined {
  const mount = commonMounts(spec).find(({ name, writes }) => name === data && writes);
  const { Image: image = "", Command = [], Args = [] } = spec?.ContainerSpec ?? {};
  return mount && { image, target: mount.target, command: [...Command, ...Args].join(" ") };
}

/** Whether two services on the same data are one service twice, unlike an app and its worker. */
export const isDouble = (a: ServiceWriter, b: ServiceWriter): boolean =>
  programOf(a.image) === programOf(b.image) && a.command === b.command &&
  (a.target === b.target || keepState(a, b));

/** The images of databases start their server without a command, or with flags only. */
const SERVER_COMMAND =
  /^(\S*entrypoint\S* ?)?($|-|(\S*\/)?(postgres|mysqld|mariadbd|mongod|(redis|valkey|keydb)-server)( |$))/;

/** Whether both start a database's server, even with different flags. A client such as psql is none. */
export const areServers = (a: ServiceWriter, b: ServiceWriter): boolean =>
  isDouble(a, b) || [a, b].every(({ command }) => SERVER_COMMAND.test(command));

/** @param restart the name of the container's restart policy */
export const isLasting = (
  labels: Readonly<Record<string, string>> | null | undefined,
  restart: string | undefined,
): boolean =>
  labels?.["com.docker.compose.oneoff"] === "False" || !["", "no"].includes(restart ?? "");
