/** A folder of a bind mount that the node creates if it is missing. */

export interface NewFolder {
  readonly path: string;
  /** Where the node may create it: on any disk, or (if false) only on a RAM disk. */
  readonly isOnAnyDisk: boolean;
}
