import type { CliEnvironment } from "../environment.ts";

/** The part of a machine that a stack's files and variables come from. */
export interface FileEnvironment
  extends Pick<CliEnvironment, "variable" | "cwd" | "readFile" | "exists"> {
  readonly stdin: Pick<CliEnvironment["stdin"], "readAll">;
}

/** The part of a verb's context that reading a stack needs. */
export interface FileContext {
  readonly env: FileEnvironment;
  warn(line: string): void;
}
