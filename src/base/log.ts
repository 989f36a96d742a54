import type { Faults } from "./faults.ts";

export type LogLevel = "debug" | "info" | "warn" | "error";

/**
 * Fields of a log line. Ids use the keys `node`, `service`, `task`, `network`. Never put a secret
 * here.
 */
export type LogFields = Readonly<Record<string, string | number | boolean | undefined>>;

export interface Logger {
  log(level: LogLevel, message: string, fields?: LogFields): void;
  /** Takes the failures that must not stay in the log alone. Only an agent's logger has it. */
  readonly faults?: Faults | undefined;
  /** A logger that adds `fields` to every line. */
  with(fields: LogFields): Logger;
}

export const silentLogger: Logger = {
  log: () => {},
  with: () => silentLogger,
};
