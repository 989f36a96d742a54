/**
 * The types of what a build needs from its caller: programs, output and flags. The command line and
 * deployments from Git each provide them.
 */
import type { ApiClient } from "@/src/client/client.ts";
import type { FileEnvironment } from "../../read/client/file_context.ts";

/** The part of a machine that builds images. */
export interface BuildEnvironment extends Pick<FileEnvironment, "variable" | "readFile"> {
  /** Receives the output of `docker build`. */
  readonly stderr: { write(text: string): void; readonly isTTY?: boolean };
  /** Runs a program. Returns its standard output, or undefined when it failed. */
  runHelper(command: string, args: readonly string[], input: string): Promise<string | undefined>;
  /**
   * Runs a program with extra environment variables. Resolves to its exit code, or to undefined if
   * there is no such program.
   */
  runProgram(
    command: string,
    args: readonly string[],
    options: {
      readonly variables: Readonly<Record<string, string>>;
      readonly input?: string;
      /** Receives stdout and stderr. */
      readonly output: (text: string) => void;
    },
  ): Promise<number | undefined>;
  /** Opens an SSH tunnel from a local socket to the fleet agent on `user@machine[:port]`. */
  sshTunnel(destination: string): Promise<{ readonly socket: string; close(): void }>;
}

/** What building images and storing them in the cluster needs. */
export interface BuildContext {
  readonly env: BuildEnvironment;
  readonly client: ApiClient;
  /** SSH destination `user@machine[:port]` when the agent is reached over SSH. */
  readonly via?: string;
  print(line: string): void;
  warn(line: string): void;
}

/** The flags of a command that can build images. */
export interface BuildFlags {
  /** False for `--build=false`, which pulls all images instead. Absent means true. */
  readonly build?: boolean;
  /** The node whose engine builds. */
  readonly buildOn?: string;
  /**
   * When to build a service's image:
   * - `always`, which is the default;
   * - `existing`: an existing image is used, so it is built only if neither the cluster nor the
   *   engine has it;
   * - `missing`: like `existing`, but it is also built if the person has removed it from the engine
   *   and the service does not run it;
   * - `never`.
   */
  readonly builds?: (service: string) => "always" | "missing" | "existing" | "never";
  readonly quiet?: boolean;
}
