/**
 * One-offs. Each is the only task of a job that removes itself, and stands in for a service of the
 * compose file.
 */
import type { ContainerSpec } from "../containers/container_spec.ts";
import { bool, int, obj, opt, str } from "../json.ts";

type Labels = Readonly<Record<string, string>> | undefined;

/**
 * Volume label: the volume was named only by `--volume` of `fleet compose run`, and not by the
 * compose file, so it is not the project's.
 */
export const FLAG_VOLUME_LABEL = "com.docker.compose.oneoff";
/**
 * Service and container label: the replica whose data the one-off container uses, such as
 * `shop_web.1`.
 */
export const ONE_OFF_LABEL = "io.fleet.one-off";
/**
 * Container label: a client attaches before the container starts, and the container's input ends
 * when the client's does. The value is the size of the client's terminal as `ROWSxCOLUMNS`, or
 * empty.
 */
export const ATTACHED_LABEL = "io.fleet.attached";

/** The state of a one-off container, which is stored in its service. */
export const OneOff = obj({
  /** The only person who may attach. The first session deletes this, so there is no second. */
  Creator: opt(str),
  /** Set while the container's start waits until its client is attached. */
  IsHeld: opt(bool),
  /**
   * When the container will be removed. While a client is connected, the manager that serves it
   * keeps moving this time forward.
   */
  Until: opt(str),
  /** Without a client, the container is removed this long after its end. */
  KeepMs: int,
  /**
   * How many replicas the service that it stands for has in the compose file. If the container is
   * the first to use a volume, the volume's record gets this number.
   */
  Replicas: int,
});

export const isOneOff = (object: { readonly Labels?: Labels } | undefined): boolean =>
  object?.Labels?.[ONE_OFF_LABEL] !== undefined;

/** The name of the service that a one-off container stands for. */
export const originalOf = (labels: Labels): string | undefined =>
  labels?.[ONE_OFF_LABEL]?.replace(/\.\d+$/, "");

export const isAttached = (container: ContainerSpec | undefined): boolean =>
  container?.Labels?.[ATTACHED_LABEL] !== undefined;

/** The rows and columns of the attached client's terminal, if it has one. */
export function terminalSize(container: ContainerSpec): [number, number] | undefined {
  const size = container.Labels?.[ATTACHED_LABEL] ?? "";
  const match = /^(\d{1,4})x(\d{1,4})$/.exec(size);
  return match ? [Number(match[1]), Number(match[2])] : undefined;
}
