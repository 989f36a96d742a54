/** The words for a container whose folder is no longer at its path. */
import { FleetError } from "@/src/base/errors.ts";

/**
 * A container that still uses the former folder at `path`, which was renamed or covered by a mount
 * after the container's start. The container has that former folder at `target`.
 */
export interface FormerUser {
  readonly container: string;
  readonly target: string;
  readonly path: string;
}

export const formerText = ({ container, target, path }: FormerUser): string =>
  `${target} of container ${container} is no longer ${path}`;

/** Refuses to copy a folder whose container writes somewhere else. */
export function formerRefusal(user: FormerUser): FleetError {
  const problem = formerText(user);
  return new FleetError(
    "invalid",
    `${problem}, so a copy would lack its newest writes: undo the mount or mv of that path, or restart the service to go on without those writes`,
  );
}
