/**
 * What reading a project needs from its machine. The command line gives the person's files and
 * shell, and a deployment from Git gives a checkout.
 */
import type { FileUse } from "@/src/base/file_limits.ts";
import type { ApiClient } from "@/src/client/client.ts";
import type { FoundPath } from "@/src/core/stack/project_files/project_paths.ts";
import type { PathAccess } from "../../records/model/stack.ts";
import { FleetError, kindOf } from "@/src/base/errors.ts";

/** The part of a machine that a stack's files and variables come from. */
export interface FileEnvironment {
  /** Returns the value of an environment variable; undefined if it is not set. */
  variable(name: string): string | undefined;
  /** The working directory, absolute. */
  cwd(): string;
  /** @throws when the file cannot be read, or is too large for its use */
  readFile(path: string, use: FileUse): Promise<Uint8Array>;
  /**
   * Whether a file or folder exists. Always true for a path that is not absolute, such as a URL.
   */
  exists(path: string): Promise<boolean>;
  /** Examines the source of a bind mount, and packs its content if asked to, without that of `hollow`. */
  readonly examinePath?: (
    path: string,
    packs: boolean,
    hollow?: readonly string[],
  ) => Promise<FoundPath>;
  /**
   * The owner and mode. Undefined for a link to a file, a pipe, and a path that cannot be examined.
   */
  readonly accessOf?: (path: string) => Promise<Omit<PathAccess, "Path"> | undefined>;
  /**
   * Set for a deployment from Git: the root folder of the checkout. Only one manager has that
   * folder, and only until the next commit, so no service can mount it.
   */
  readonly checkout?: string;
  readonly stdin: { readAll(use: FileUse): Promise<Uint8Array> };
}

/** What reading a stack needs. */
export interface FileContext {
  readonly env: FileEnvironment;
  /** It is asked only in a clone's folder, whether that clone still exists. */
  readonly client?: ApiClient;
  warn(line: string): void;
}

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
