import type { ApiClient } from "./client.ts";
import type { CliEnvironment } from "./environment.ts";
import type { FleetCommand } from "./fleet_command.ts";

export interface VerbContext {
  readonly env: CliEnvironment;
  /** The chosen agent; connects on the first request. */
  readonly client: ApiClient;
  /**
   * Whether `--host`, FLEET_HOST or a context names the agent. If so, the CLI does not start an
   * agent here.
   */
  readonly hostGiven: boolean;
  /** SSH destination `user@machine[:port]` when the agent is reached over SSH. */
  readonly via?: string;
  /** Every command, for the manual. */
  readonly commands: Readonly<Record<string, Entry>>;
  /** Writes one line to standard output. */
  print(line: string): void;
  /** Writes one line to standard error. */
  warn(line: string): void;
}

/**
 * A verb of the CLI, in a file of its own that is loaded when the verb is called. `define` adds
 * arguments, flags and examples. `run` receives the flags by camel-case name and resolves to an
 * exit code; undefined means 0.
 */
export interface Verb<Options extends object = Record<never, never>> {
  define(command: FleetCommand): void;
  run(context: VerbContext, args: readonly string[], options: Options): Promise<number | void>;
}

/** An entry of the command table: a verb, or a noun with verbs of its own. */
export interface Entry {
  readonly summary: string;
  readonly aliases?: readonly string[];
  readonly load?: () => Promise<{ verb: Verb<never> }>;
  readonly verbs?: Readonly<Record<string, Entry>>;
  readonly hidden?: boolean;
  /**
   * Marks a command that needs no agent, and so works even if the chosen agent is unreachable. Only
   * for top-level entries.
   */
  readonly local?: true;
}
