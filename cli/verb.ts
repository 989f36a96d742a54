import type { ApiClient } from "@/src/client/client.ts";
import type { CliEnvironment } from "./environment.ts";
import type { FleetCommand } from "./fleet_command.ts";

export interface VerbContext {
  readonly env: CliEnvironment;
  /** The client for the selected agent. It connects on the first request. */
  readonly client: ApiClient;
  /** SSH destination `user@machine[:port]` when the agent is reached over SSH. */
  readonly via?: string;
  /** The full command table, used to generate the manual. */
  readonly commands: Entries;
  /** The flags before the verb, if its group has any. */
  readonly groupFlags?: object;
  /** Writes one line to standard output. */
  print(line: string): void;
  /** Writes one line to standard error. */
  warn(line: string): void;
}

/**
 * A CLI command, such as `ls` in `fleet stack ls`. Each verb has its own file, which is loaded on
 * demand. `define` adds arguments, flags and examples. `run` receives the flags under their
 * camel-case names and resolves to an exit code; undefined means 0.
 */
export interface Verb<Options = unknown> {
  define(command: FleetCommand): void;
  run(context: VerbContext, args: readonly string[], options: Options): Promise<number | void>;
}

/** An entry in the command table: a verb, a group of verbs such as `stack`, or both (`ui`). */
export interface Entry {
  readonly summary: string;
  /** Text below the verbs in the help of a group. */
  readonly notes?: string;
  /** The second names that Docker's client has for this verb. The help leaves them out. */
  readonly aliases?: readonly string[];
  readonly load?: () => Promise<{ verb: Verb<never> }>;
  readonly verbs?: Entries;
  /** Adds the flags of a group, which come before its verbs. Only for top-level entries. */
  readonly group?: () => Promise<(command: FleetCommand) => unknown>;
  /** The one exit code of all errors, for a top-level entry that imitates another program. */
  readonly failsWith?: number;
  /**
   * Marks a command that needs no agent, and so works even if the chosen agent is unreachable. Only
   * for top-level entries.
   */
  readonly local?: true;
}

/** One level of the command table, by name. */
export type Entries = Readonly<Record<string, Entry>>;

/** A verb whose `run` gets the flags that `define` adds, with their types. */
export function defineVerb<F>(verb: {
  define(command: FleetCommand): FleetCommand<F>;
  run: Verb<NoInfer<F>>["run"];
}): Verb<F> {
  return verb;
}
