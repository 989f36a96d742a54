/**
 * Says which services a command starts. As with Docker Compose, a file that cannot be read, such as
 * an `env_file`, is an error only for those.
 */
import { predecessorsOf } from "../convert/sharing.ts";
import type { StackFile } from "../stack_file.ts";

/** The services that a command starts. */
export interface Needs {
  readonly services: readonly string[];
  /** Whether their dependencies are left out. */
  readonly noDeps?: boolean | undefined;
}

export const NO_NEEDS: Needs = { services: [] };

/** A service's file of variables, of labels or with a seccomp profile that cannot be read. */
export interface UnreadFile {
  readonly path: string;
  /** Throws the error, with the line of the compose file that names the file. */
  fail(): never;
}

/** The services of the file that the command starts. Without `needs`, it starts all. */
export function neededServices({ services }: StackFile, needs: Needs | undefined): string[] {
  const needed = new Set(needs?.services ?? Object.keys(services));
  if (!needs?.noDeps) {
    // The loop also visits the services that it adds.
    for (const key of needed) {
      if (!Object.hasOwn(services, key)) continue;
      for (const other of predecessorsOf(key, services)) needed.add(other);
    }
  }
  return [...needed].filter((key) => Object.hasOwn(services, key));
}
