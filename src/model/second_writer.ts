/** Which containers outside fleet keep a task from starting, because they write to its data. */

/** A container's writable mount of some data. */
export interface Writer {
  readonly image: string;
  /** The path in the container. */
  readonly target: string;
}

export interface PlainWriter extends Writer {
  /** It has a restart policy or is a service of Compose, unlike one of `docker compose run`. */
  readonly isLasting: boolean;
}

/** Databases keep their files here, also those whose images have different names. */
const STATE_PATH = /^\/(var\/lib|data\/db|bitnami)(\/|$)/;

/** The last part of an image's name, without its tag or digest. */
const programOf = (image: string): string => image.replace(/@.*/, "").replace(/.*\/|:[^/]*$/g, "");

/**
 * Whether a running container that writes to a task's data can damage it. A lasting container of
 * another program is a neighbour: people share media or certificates like that on purpose.
 */
export const isSecondWriter = (task: Writer, other: PlainWriter): boolean =>
  !other.isLasting || programOf(task.image) === programOf(other.image) || keepState(task, other);

const keepState = (...writers: Writer[]): boolean =>
  writers.every(({ target }) => STATE_PATH.test(target));

export interface ServiceWriter extends Writer {
  readonly command: string;
}

/** Whether two services on the same data are one service twice, unlike an app and its worker. */
export const isDouble = (a: ServiceWriter, b: ServiceWriter): boolean =>
  programOf(a.image) === programOf(b.image) && a.command === b.command &&
  (a.target === b.target || keepState(a, b));

/** @param restart the name of the container's restart policy */
export const isLasting = (
  labels: Readonly<Record<string, string>> | null | undefined,
  restart: string | undefined,
): boolean =>
  labels?.["com.docker.compose.oneoff"] === "False" || !["", "no"].includes(restart ?? "");
