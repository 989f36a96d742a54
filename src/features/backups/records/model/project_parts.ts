/**
 * A "project part" of a stack's backup is a file or folder of the project that containers only
 * read, or data of an inactive profile that no task has used. It is saved and replaced like data.
 * But it has no slots, so it ties no service to a node.
 */

interface Part {
  readonly Slots: readonly string[];
}

/** Every part with data has a slot, because only a slot's use makes it the stack's. */
export const isProjectPart = ({ Slots }: Part): boolean => Slots.length === 0;

export const dataParts = <P extends Part>(parts: readonly P[]): P[] =>
  parts.filter((part) => !isProjectPart(part));
