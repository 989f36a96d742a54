import { concatBytes } from "@/src/base/concat_bytes.ts";
import type { FileUse } from "@/src/base/file_limits.ts";
import { readTar } from "@/src/base/tar_stream.ts";
import type {
  CliEnvironment,
  LabCommands,
  LabOutput,
  NewEntries,
  OutputStream,
  SshLogin,
} from "../environment.ts";
import { outputStream } from "../output_stream.ts";
import { FleetError } from "@/src/base/errors.ts";
import type { AgentOptions } from "@/src/model/cluster/agent_options.ts";
import { runCli } from "../main.ts";

export interface FakeEnvironmentOptions {
  readonly variables?: Readonly<Record<string, string>>;
  readonly files?: Readonly<Record<string, string>>;
  readonly stdin?: string;
  readonly isTTY?: boolean;
  readonly columns?: number;
  /** What a program prints. */
  readonly program?: (args: readonly string[]) => string;
  /** Simulated output of scripts run over SSH; `sshCode` is their exit code. */
  readonly ssh?: string;
  readonly sshCode?: number;
  /** Simulates the user's changes in the editor; by default, the text stays the same. */
  readonly edit?: (text: string) => string;
  readonly executable?: string;
  /** Called when the CLI starts an agent in the background. */
  readonly startAgent?: (options: AgentOptions) => void;
}

/** 2026-11-20T12:00:00Z */
export const NOW = Date.UTC(2026, 10, 20, 12);

/** A fake environment that records all output. Its clock advances only when `sleep` is called. */
export class FakeEnvironment implements CliEnvironment {
  readonly out = { text: "" };
  readonly err = { text: "" };
  readonly stdout: OutputStream;
  readonly stderr: OutputStream;
  readonly build = { version: "1.2.3", commit: "abc1234", buildKind: "test", denoVersion: "2.9.6" };
  readonly agents: AgentOptions[] = [];
  readonly labCalls: unknown[] = [];
  #now = NOW;
  readonly #interruptHandlers = new Set<() => void>();
  #stdin: string;

  constructor(readonly options: FakeEnvironmentOptions = {}) {
    this.stdout = stream(this.out, options);
    this.stderr = stream(this.err, options);
    this.#stdin = options.stdin ?? "";
  }

  /** The arguments of all `setRaw` calls, in order. */
  readonly rawModes: boolean[] = [];
  #resized: (() => void) | undefined;

  onResize(handler: () => void): () => void {
    this.#resized = handler;
    return () => this.#resized = undefined;
  }

  /** Simulates a change of the terminal's size. */
  resize(): void {
    this.#resized?.();
  }

  get stdin() {
    const text = this.#stdin;
    return {
      setRaw: (raw: boolean) => void this.rawModes.push(raw),
      async *chunks() {
        if (text !== "") yield await Promise.resolve(new TextEncoder().encode(text));
      },
      isTTY: this.options.isTTY ?? false,
      isPiped: () => text !== "" && !this.options.isTTY,
      readAll: () => Promise.resolve(new TextEncoder().encode(this.#stdin)),
      readLine: () => {
        const [line = "", ...rest] = this.#stdin.split("\n");
        const end = this.#stdin === "";
        this.#stdin = rest.join("\n");
        return Promise.resolve(end ? undefined : line);
      },
    };
  }

  variable(name: string): string | undefined {
    return this.options.variables?.[name];
  }

  cwd(): string {
    return "/work";
  }

  readFile(path: string, _use?: FileUse): Promise<Uint8Array> {
    const written = this.written[path];
    if (written) return Promise.resolve(written);
    const text = this.options.files?.[path];
    if (text === undefined) {
      return Promise.reject(new FleetError("not-found", `no such file: ${path}`));
    }
    return Promise.resolve(new TextEncoder().encode(text));
  }

  exists(path: string): Promise<boolean> {
    const files = Object.keys(this.options.files ?? {});
    return Promise.resolve(files.some((file) => file.startsWith(path)));
  }

  readonly written: Record<string, Uint8Array> = {};

  newEntries(): Promise<NewEntries> {
    return Promise.resolve({
      compareEntry: () => Promise.resolve("missing"),
      kindAt: () => Promise.resolve("missing"),
      canCreateFor: () => true,
      setAside: () => Promise.reject(new Error("no file exists")),
      rewriteFile: () => Promise.reject(new Error("no file exists")),
      createEntries: async (entries) => {
        for (const [path, { bytes }] of entries) await this.replaceFile(path, bytes);
      },
    });
  }

  async saveArchive(
    archive: AsyncIterable<Uint8Array>,
    folder: string,
    _name: string,
  ): Promise<number> {
    let count = 0;
    for await (const { path, type, body } of readTar(archive)) {
      if (type === "folder") continue;
      this.written[`${folder}/${path}`] = concatBytes(await Array.fromAsync(body));
      count++;
    }
    return count;
  }

  replaceFile(path: string, bytes: Uint8Array): Promise<void> {
    this.written[path] = bytes;
    return Promise.resolve();
  }

  timeZone(): string {
    return this.variable("TZ") ?? "UTC";
  }

  now(): number {
    return this.#now;
  }

  sleep(ms: number, signal?: AbortSignal): Promise<void> {
    this.#now += ms;
    return signal?.aborted ? Promise.reject(signal.reason) : Promise.resolve();
  }

  onInterrupt(handler: () => void): () => void {
    this.#interruptHandlers.add(handler);
    return () => void this.#interruptHandlers.delete(handler);
  }

  #wasInterrupted = false;

  wasInterrupted(): boolean {
    return this.#wasInterrupted;
  }

  /** Simulates Ctrl-C. */
  interrupt(): void {
    this.#wasInterrupted = true;
    for (const handler of [...this.#interruptHandlers]) handler();
  }

  readonly exits: number[] = [];

  exit(code: number): void {
    this.exits.push(code);
  }

  runHelper(
    _command: string,
    _args: readonly string[],
    _input: string,
  ): Promise<string | undefined> {
    return Promise.resolve(undefined);
  }

  edit(_name: string, text: string): Promise<string> {
    return Promise.resolve(this.options.edit?.(text) ?? text);
  }

  readonly programs: { command: string; args: readonly string[]; input?: string }[] = [];

  runProgram(
    command: string,
    args: readonly string[],
    { input, output }: { readonly input?: string; readonly output?: (text: string) => void },
  ): Promise<number | undefined> {
    this.programs.push({ command, args, ...(input === undefined ? {} : { input }) });
    if (this.options.program) output?.(this.options.program(args));
    return Promise.resolve(0);
  }

  readonly sshCalls: { destination: string; script: string; input: string }[] = [];

  ssh(destination: string, script: string, input: Uint8Array) {
    this.sshCalls.push({ destination, script, input: new TextDecoder().decode(input) });
    const { ssh = "done\n", sshCode = 0 } = this.options;
    return Promise.resolve({ code: sshCode, stdout: ssh });
  }

  readonly logins: SshLogin[] = [];

  login(login: SshLogin): Promise<number> {
    this.logins.push(login);
    return Promise.resolve(7);
  }

  executable(): string | undefined {
    return this.options.executable;
  }

  installScript(): Promise<Uint8Array> {
    return Promise.resolve(new TextEncoder().encode("echo 'installs'\n"));
  }

  readonly tunnels: string[] = [];

  sshTunnel(destination: string) {
    this.tunnels.push(destination);
    const socket = (this.options.variables?.["TUNNEL"] ?? "").replace(/^unix:\/\//, "");
    return Promise.resolve({ socket, close: () => {} });
  }

  startAgentInBackground(options: AgentOptions) {
    this.agents.push(options);
    this.options.startAgent?.(options);
    return Promise.resolve({ pid: 4242, logFile: `${options.dataDir}/agent.log` });
  }

  runAgent(options: AgentOptions): Promise<number> {
    this.agents.push(options);
    return Promise.resolve(0);
  }

  lab(): Promise<LabCommands> {
    const record = (verb: string) => (options: unknown, _output: LabOutput) => {
      this.labCalls.push([verb, options]);
      return Promise.resolve(0);
    };
    return Promise.resolve({
      labUp: record("up"),
      labStatus: record("status"),
      labEnv: record("env"),
      labExec: record("exec"),
      labDown: record("down"),
      labCut: record("cut"),
      labHost: record("host"),
      labAddress: record("address"),
      labNet: record("net"),
      labDemo: record("demo"),
      labOpen: record("open"),
    });
  }
}

function stream(target: { text: string }, options: FakeEnvironmentOptions): OutputStream {
  return outputStream({
    writeBytes: (bytes) => void (target.text += new TextDecoder().decode(bytes)),
    isTTY: options.isTTY ?? false,
    columns: () => options.columns ?? 80,
    size: () => options.isTTY ? { rows: 24, columns: options.columns ?? 80 } : undefined,
  });
}

/** Runs a `fleet` command line in a fake environment. */
export async function runFleet(
  argv: readonly string[],
  options: FakeEnvironmentOptions & { host?: string } = {},
): Promise<{ code: number; out: string; err: string; env: FakeEnvironment }> {
  const env = new FakeEnvironment({
    ...options,
    variables: { ...(options.host ? { FLEET_HOST: options.host } : {}), ...options.variables },
  });
  const code = await runCli(argv, env);
  return { code, out: env.out.text, err: env.err.text, env };
}
