import type { CliEnvironment } from "../environment.ts";

/** The part of a machine that a stack's files and variables come from. */
export interface FileEnvironment
  extends Pick<CliEnvironment, "variable" | "cwd" | "readFile" | "exists" | "examinePath"> {
  /** The root of a Git checkout, which only a manager has, and only until the next commit. */
  readonly checkout?: string;
  readonly stdin: Pick<CliEnvironment["stdin"], "readAll">;
}

/** The part of a verb's context that reading a stack needs. */
export interface FileContext {
  readonly env: FileEnvironment;
  warn(line: string): void;
}
