import type { AgentOptions } from "@/src/model/cluster/agent_options.ts";
import type { FileUse } from "@/src/base/file_limits.ts";
import type { PackedEntry } from "@/src/model/project_files/packed_files.ts";
import type { BuildEnvironment } from "@/src/features/stacks/build/client/build_context.ts";
import type { FileEnvironment } from "@/src/features/stacks/read/client/file_context.ts";

/** An output stream. A terminal can be resized, so do not cache the result of `columns`. */
export interface OutputStream {
  /**
   * Writes text, replacing terminal control characters with `?`, so that text from other nodes
   * cannot control the terminal.
   */
  write(text: string): void;
  /** Writes a container's output unchanged. */
  writeBytes(bytes: Uint8Array): void;
  /**
   * Writes text that contains fleet's own terminal control sequences. If a stream has no `draw`,
   * callers use `write`.
   */
  draw?(text: string): void;
  readonly isTTY: boolean;
  /** Width in characters; 80 without a terminal. */
  columns(): number;
  /** Size in characters; undefined without a terminal. */
  size(): { readonly rows: number; readonly columns: number } | undefined;
}

export interface InputStream {
  readonly isTTY: boolean;
  /** Whether it is a pipe, or a file that is not empty. */
  isPiped(): boolean;
  /** Reads to the end of input. Each call returns the same bytes. @throws if they are too many */
  readAll(use: FileUse): Promise<Uint8Array>;
  /** Typed or piped input as it arrives. */
  chunks(): AsyncIterable<Uint8Array>;
  /** With `raw`, each key is delivered as it is pressed, including Ctrl-C. For terminals only. */
  setRaw(raw: boolean): void;
  /**
   * Reads one line without its line break; undefined at the end of input. `hidden` turns the
   * terminal's echo off.
   */
  readLine(options?: { prompt?: string; hidden?: boolean }): Promise<string | undefined>;
}

/** The build information that `fleet --version` prints. */
export interface BuildInfo {
  readonly version: string;
  readonly commit: string;
  readonly buildKind: string;
  readonly denoVersion: string;
}

/** An agent started in the background. */
export interface BackgroundAgent {
  readonly pid: number;
  /** Log file of the agent, shown to the user. */
  readonly logFile: string;
}

/** The verbs of `fleet lab`; each writes to `output` and resolves to the exit code. */
export interface LabCommands {
  labUp(options: LabUpOptions, output: LabOutput): Promise<number>;
  labStatus(options: { name: string; format?: string }, output: LabOutput): Promise<number>;
  labEnv(
    options: { name: string; host: string; format?: string },
    output: LabOutput,
  ): Promise<number>;
  labExec(
    options: { name: string; host: string; command: readonly string[] },
    output: LabOutput,
  ): Promise<number>;
  labDown(options: { name: string }, output: LabOutput): Promise<number>;
  /**
   * If `cut` is true, disconnects two hosts from each other, or one host from all others. If `cut`
   * is false, reconnects the hosts.
   */
  labCut(
    options: { name: string; hosts: readonly string[]; cut: boolean },
    output: LabOutput,
  ): Promise<number>;
  labHost(
    options: { name: string; host: string; act: LabAct; only?: "agent" | "engine" },
    output: LabOutput,
  ): Promise<number>;
  /**
   * Delays or drops packets to `hosts`, or to all hosts if the list is empty. If neither `delayMs`
   * nor `lossPercent` is given, turns off both delay and packet loss.
   */
  labNet(
    options: { name: string; hosts: readonly string[] } & LabLink,
    output: LabOutput,
  ): Promise<number>;
  /** Gives a host or a router another address. */
  labAddress(
    options: { name: string; machine: string; address: string | undefined },
    output: LabOutput,
  ): Promise<number>;
  /** Runs a one-minute demo in which a cluster and its service survive the loss of a host. */
  labDemo(options: { name: string; keep: boolean }, output: LabOutput): Promise<number>;
  /** Prints a link to a host's dashboard. */
  labOpen(options: { name: string; host: string }, output: LabOutput): Promise<number>;
}
export type LabAct = "kill" | "start" | "pause" | "resume";
export interface LabLink {
  readonly delayMs?: number;
  readonly lossPercent?: number;
}
export interface LabUpOptions extends LabLink {
  readonly name: string;
  readonly hosts: number;
  /** Number of managers in the lab's cluster. If absent, no cluster is created. */
  readonly managers?: number;
  readonly ipv6?: boolean;
  /** NAT routers, each with the hosts behind it. */
  readonly routers?: readonly {
    readonly kind: "nat" | "strict-nat" | "one-to-one";
    readonly hosts: readonly string[];
  }[];
  /** Serve the dashboard on every agent. */
  readonly ui?: boolean;
  /**
   * Docker Engine installations, each with a `bin` folder. They are assigned to the hosts
   * round-robin.
   */
  readonly engines?: readonly string[];
}
export interface LabOutput {
  readonly stdout: OutputStream;
  readonly stderr: OutputStream;
}

export interface NewEntries {
  /** Whether the path is free, has this entry already, or has something else. */
  compareEntry(path: string, entry: PackedEntry): Promise<"missing" | "same" | "other">;
  /** Creates entries by their paths, and the folders above them. @throws if a path is taken */
  createEntries(
    entries: ReadonlyMap<string, PackedEntry>,
    options?: { readonly keepsOwners?: boolean },
  ): Promise<void>;
  /** Whether this user can create a private file that the user `uid` can read. */
  canCreateFor(uid: number): boolean;
  /** What has the path, without following a link there. */
  kindAt(path: string): Promise<PackedEntry["kind"] | "other" | "missing">;
  /** Moves a file or a link to the free path `kept`. */
  setAside(path: string, kept: string): Promise<void>;
  /** Changes a file in place, after it has copied the old content to the free path `kept`. */
  rewriteFile(path: string, bytes: Uint8Array, kept: string): Promise<void>;
}

/** Destination and command of an `ssh` login. */
export interface SshLogin {
  /** Name or address. */
  readonly host: string;
  readonly user?: string;
  readonly port?: number;
  /** Jump host, `user@machine[:port]`. */
  readonly jump?: string;
  /** Allocate a terminal for the command. */
  readonly tty?: boolean;
  /** The command as typed; empty for a login shell. */
  readonly command: readonly string[];
}

/** The CLI's interface to the outside world, apart from the agent's socket. Tests pass a fake. */
export interface CliEnvironment extends FileEnvironment, BuildEnvironment {
  readonly stdout: OutputStream;
  readonly stderr: OutputStream;
  readonly stdin: InputStream;
  readonly createFolder?: (path: string) => Promise<void>;
  /** Whether this machine has both the host name and the address. */
  readonly isMachine?: (hostname: string, address: string) => boolean;
  /**
   * Replaces a whole file on disk. By default, only the owner can read the new file. With `same`,
   * it keeps the mode and the owner of the old file or else of its folder, and a link stays one.
   * @throws when it cannot be written
   */
  replaceFile(path: string, bytes: Uint8Array, mode?: number | "same"): Promise<void>;
  /** Loads the code that creates files, folders and links without losing any. */
  newEntries(): Promise<NewEntries>;
  /**
   * Unpacks a tar archive with one top entry as `folder/name`, and replaces nothing. Returns the
   * number of files.
   */
  saveArchive(archive: AsyncIterable<Uint8Array>, folder: string, name: string): Promise<number>;
  readonly build: BuildInfo;
  /** Milliseconds since 1970. */
  now(): number;
  /** The name of this machine's time zone, such as `Europe/Berlin`. */
  timeZone(): string;
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
  /**
   * Calls `handler` on Ctrl-C (SIGINT) and SIGTERM. Returns a function that removes the handler.
   * With `hangUp`, the loss of the terminal counts too.
   */
  onInterrupt(handler: () => void, options?: { readonly hangUp?: boolean }): () => void;
  /** Whether a handler of {@link onInterrupt} has been called. */
  wasInterrupted(): boolean;
  /**
   * For commands that only pass on a stream: ends this process with code 0 when a reader of its
   * output, such as `head`, has left. Other commands finish their work without that output.
   */
  endWithReader?(): void;
  /** Ends this process at once, even if asynchronous work is still pending. */
  exit(code: number): void;
  /**
   * Calls `handler` whenever the terminal is resized. Returns a function that removes the handler.
   */
  onResize(handler: () => void): () => void;
  /**
   * Runs a program with extra environment variables; it inherits stdout and stderr. Resolves to its
   * exit code, or to undefined if there is no such program.
   */
  runProgram(
    command: string,
    args: readonly string[],
    options: {
      readonly variables: Readonly<Record<string, string>>;
      readonly input?: string;
      /** Gives the program this process's standard input. */
      readonly inheritsInput?: boolean;
      /** Receives stdout and stderr, which are then not inherited. */
      readonly output?: (text: string) => void;
    },
  ): Promise<number | undefined>;
  /**
   * Opens a text in the user's editor ($VISUAL, $EDITOR or vi) and returns it as it was saved.
   * @throws FleetError when there is no editor, or it fails
   */
  edit(name: string, text: string): Promise<string>;
  /**
   * Runs a shell script on `user@machine[:port]` with OpenSSH. The script's standard error is
   * printed on this process's standard error.
   */
  ssh(
    destination: string,
    script: string,
    input: Uint8Array,
  ): Promise<{ readonly code: number; readonly stdout: string }>;
  /** Runs OpenSSH with this process's terminal and streams; resolves to its exit code. */
  login(login: SshLogin): Promise<number>;
  /** Path of the running executable; undefined when fleet runs from source. */
  executable(): string | undefined;
  /** The `install.sh` of this build. @throws when it is missing */
  installScript(): Promise<Uint8Array>;
  /**
   * Starts an agent that outlives this process. Resolves as soon as the agent's process has
   * started, without waiting for the agent to answer requests.
   */
  startAgentInBackground(options: AgentOptions): Promise<BackgroundAgent>;
  /** Runs the agent in this process until it stops; resolves to the exit code. */
  runAgent(options: AgentOptions): Promise<number>;
  /** Loads the lab's code, which no other verb needs. */
  lab(): Promise<LabCommands>;
}
