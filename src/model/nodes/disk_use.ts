/** A node's report on what fills its disks. */
import { type Infer, int, list, obj, oneOf, opt, str } from "../json.ts";

/** A disk is low, or full, when less than this fraction of it is free. */
export const LOW_DISK = 0.1;
export const FULL_DISK = 0.02;

/**
 * What can fill a node's disks. `aside` is data that fleet has set aside instead of deleting it,
 * `copies` are copies of other nodes' data, and `other` is the rest of a disk's used space.
 */
export type UseKind =
  | "logs"
  | "images"
  | "build-cache"
  | "containers"
  | "volumes"
  | "stacks"
  | "aside"
  | "copies"
  | "cluster-images"
  | "other";

export interface DiskUse {
  readonly Kind: UseKind;
  /** Absent if it was not measured in time. `other` then includes it. */
  readonly Bytes?: number | undefined;
  /** The name of the container, volume or stack that takes the most. */
  readonly Largest?: string | undefined;
}

/** One file system. `Paths` are the folders on it that the node's health report names. */
export interface UsedDisk {
  readonly Paths: readonly string[];
  readonly Uses: readonly DiskUse[];
}

/** The room that containers take outside their volumes. No two uses have the same bytes. */
export const ContainerUse = obj({
  /** `data` is the files that a container has written over its image. */
  Kind: oneOf(["data", "images", "logs"]),
  /** The names of the services that need it. */
  Services: list(str),
  /** Absent if it was not measured in time. */
  Bytes: opt(int),
  /** For an image: its layers that other images have too. They are not in `Bytes`. */
  SharedBytes: opt(int),
});
export type ContainerUse = Infer<typeof ContainerUse>;
