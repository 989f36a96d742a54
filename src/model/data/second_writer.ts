/**
 * Decides whether two containers that write to the same volume or folder endanger it. Most sharing
 * is on purpose, so only a second writer does.
 */
import { printableLine } from "../../base/printable.ts";
import { programOf, type Writer } from "./writer.ts";
import {
  areDatabases,
  isDatabaseServer,
  mountStatePaths,
  startsServer,
} from "./database_writers.ts";

/**
 * Whether `other` is a second writer to the data of `ours`, the service's own container. Any other
 * writer is harmless: people share media on purpose, and open a shell or a file manager beside an
 * app.
 * @param isDatabase whether the data is a database's files
 */
export function isSecondWriter(ours: Writer, other: Writer, isDatabase: boolean): boolean {
  if (areServersAtDatabasePaths(ours, other)) return true;
  // The other container mounts only a folder inside or around the data, as a backup tool does.
  if (other.isPart) return false;
  const areBothServers = isDatabaseServer(ours) && isDatabaseServer(other);
  if (isDatabase && areBothServers) return true;
  if (!haveSameProgramAndCommand(ours, other)) return false;
  if (isSameService(ours, other)) return true;
  // Two services run the same program. That harms only a database, unless they are separate apps.
  return isDatabase && !areTwoApps(ours, other);
}

interface CopyFacts {
  /** The container belongs to the Compose project that has the name of the service's stack. */
  readonly isOwnProject: boolean;
  /** The container comes from `docker compose run`, as a person's shell or dump does. */
  readonly isOneOff: boolean;
  /** The service is the server of a database in this data. */
  readonly isServer: boolean;
  readonly holdsDatabase: boolean;
}

/**
 * Whether a container of Docker Compose on the same data is certainly a copy of the service. fleet
 * stops such a container, so this is narrower than {@link isSecondWriter}.
 */
export function isCopy(ours: Writer, other: Writer, facts: CopyFacts): boolean {
  const hasServiceName = ours.service !== undefined && ours.service === other.service;
  if (other.isPart || !hasServiceName) return false;
  const isServiceOfSameProject = facts.isOwnProject && !facts.isOneOff;
  if (isServiceOfSameProject) return true;

  // For any other container, the name proves too little, so its command must be known too.
  if (other.command === undefined) return false;
  if (facts.isServer) return haveSameProgramAndCommand(ours, other) || isDatabaseServer(other);
  if (facts.isOneOff || !facts.holdsDatabase) return false;
  return haveSameProgramAndCommand(ours, other) && isSameService(ours, other);
}

/**
 * Whether both run one program twice, or both start a database's server, even with different flags.
 * A client such as psql does not count.
 */
export const areServers = (a: Writer, b: Writer): boolean =>
  runOneProgramTwice(a, b) || (startsServer(a) && startsServer(b));

/**
 * Whether two services on the same data run one program twice: with the same image name and
 * command, and with mounts at the same path or at paths where databases keep files. An app and its
 * worker do not, because their commands differ.
 */
export const runOneProgramTwice = (a: Writer, b: Writer): boolean =>
  haveSameProgram(a, b) && a.command === b.command &&
  (a.target === b.target || mountStatePaths(a, b));

/** Whether both mount the data where only databases do, and have one program or start servers. */
function areServersAtDatabasePaths(a: Writer, b: Writer): boolean {
  if (!areDatabases(a, b)) return false;
  return haveSameProgram(a, b) || (startsServer(a) && startsServer(b));
}

/**
 * Whether two writers of one image are the same service. Separate apps of one image differ in their
 * mount's target, their name, or their other data, such as a folder with settings.
 */
function isSameService(a: Writer, b: Writer): boolean {
  if (a.target !== b.target || haveDifferentNames(a, b)) return false;
  const areOfOneProject = a.projectFolder !== undefined && a.projectFolder === b.projectFolder;
  if (areOfOneProject) return true;
  // If the other data of either is unknown, nothing tells them apart.
  if (!a.otherData || !b.otherData) return true;
  return new Set(a.otherData).symmetricDifference(new Set(b.otherData)).size === 0;
}

/** Whether the writers have different service names, and each has data that the other lacks. */
function areTwoApps(a: Writer, b: Writer): boolean {
  return haveDifferentNames(a, b) && hasDataOfItsOwn(a, b) && hasDataOfItsOwn(b, a);
}

/** Whether `writer` writes to some data that `other` is known not to write to. */
function hasDataOfItsOwn(writer: Writer, other: Writer): boolean {
  const dataOfOther = other.otherData;
  if (!writer.otherData || !dataOfOther) return false;
  return writer.otherData.some((name) => !dataOfOther.includes(name));
}

/** False if one of the names is unknown. */
function haveDifferentNames(a: Writer, b: Writer): boolean {
  return !!a.service && !!b.service && a.service !== b.service;
}

function haveSameProgramAndCommand(ours: Writer, other: Writer): boolean {
  return haveSameProgram(ours, other) && haveSameCommand(ours, other);
}

const haveSameProgram = (a: Writer, b: Writer): boolean =>
  programOf(a.image) === programOf(b.image);

/**
 * Compares without control characters, such as the line feeds of a script, because a node's answer
 * loses them. A writer whose command is unknown counts as having the command of `ours`.
 */
function haveSameCommand(ours: Writer, other: Writer): boolean {
  const ourCommand = ours.command ?? "";
  return printableLine(ourCommand) === printableLine(other.command ?? ourCommand);
}
