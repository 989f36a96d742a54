/**
 * Describes a container that writes to a volume or folder. fleet compares two such descriptions to
 * tell harmless sharing from two database servers on the same files.
 */
import type { TaskSpec } from "../services/service_spec.ts";
import { commonMounts } from "./task_data.ts";
import { isAnonymous } from "./volume.ts";
import { withoutDigest } from "../images/image_digest.ts";

/** A container's writable mount of some data. */
export interface Writer {
  readonly image: string;
  /** The path in the container. */
  readonly target: string;
  /** Empty if the container runs the image's default command. Absent if it is unknown. */
  readonly command?: string | undefined;
  /** The other volumes and folders to which it writes, without anonymous volumes. */
  readonly otherData?: readonly string[] | undefined;
  /** The name of its service in the compose file, such as `db`. */
  readonly service?: string | undefined;
  /** The folder of its Compose project. */
  readonly projectFolder?: string | undefined;
  /** Set if it mounts a folder inside or around the data. */
  readonly isPart?: boolean | undefined;
}

/** Describes a service's container as a writer of `data`. Undefined if it does not write there. */
export function writerOf(
  spec: TaskSpec | undefined,
  data: string,
  service?: string,
): Writer | undefined {
  const mount = commonMounts(spec).find(({ name, writes }) => name === data && writes);
  return mount && writerAt(spec, mount, service);
}

/**
 * Describes a service's container as the writer of one of its mounts.
 * @param service the service's full name, which begins the names of its anonymous volumes
 */
export function writerAt(
  spec: TaskSpec | undefined,
  { name, target }: { readonly name: string; readonly target: string },
  service = "",
): Writer {
  const { Image: image = "", Command = [], Args = [] } = spec?.ContainerSpec ?? {};
  const isAnonymousVolume = (data: string) => isAnonymous(data) || data.startsWith(`${service}.`);
  const otherData = commonMounts(spec)
    .filter((mount) => mount.writes && mount.name !== name && !isAnonymousVolume(mount.name))
    .map((mount) => mount.name);
  return { image, target, command: [...Command, ...Args].join(" "), otherData };
}

/**
 * The last part of an image's name, without its tag or digest: `postgres` for
 * `library/postgres:17`.
 */
export function programOf(image: string): string {
  const lastPart = withoutDigest(image).replace(/.*\//, "");
  return lastPart.replace(/:[^/]*$/, "");
}

interface NamedService {
  readonly Name?: string | undefined;
  readonly Labels?: Readonly<Record<string, string>> | undefined;
}

/** A service's name in its compose file: `db` for `shop_db`. Undefined outside a stack. */
export function nameInFile({ Name = "", Labels }: NamedService = {}): string | undefined {
  const stack = Labels?.["com.docker.stack.namespace"];
  return stack === undefined ? undefined : Name.slice(stack.length + 1);
}

/**
 * Whether a container outside fleet is meant to stay: it is a service of Docker Compose, or it has
 * a restart policy.
 * @param restart the name of the container's restart policy
 */
export function isLasting(
  labels: Readonly<Record<string, string>> | null | undefined,
  restart: string | undefined,
): boolean {
  // Compose sets this label to "True" for `docker compose run`, and to "False" for a service.
  const isComposeService = labels?.["com.docker.compose.oneoff"] === "False";
  const hasRestartPolicy = !["", "no"].includes(restart ?? "");
  return isComposeService || hasRestartPolicy;
}
