/** Tells apart the reasons for which a project's file cannot be read. */
import { FleetError, kindOf } from "@/src/base/errors.ts";

/** Whether there is no file of that name. A folder of that name counts as no file. */
export const isAbsent = (error: unknown): boolean =>
  kindOf(error) === "not-found" || error instanceof Deno.errors.IsADirectory;

/**
 * Rethrows `error` if fleet itself has refused to read the file. Ignores a missing file, and the
 * errors of the operating system.
 * @throws FleetError
 */
export function throwRefusal(error: unknown): void {
  if (error instanceof FleetError && error.kind !== "not-found") throw error;
}
