import { readLimitedFile, readLimitedStream } from "../adapters/host/limited_file.ts";
import { realClock } from "../adapters/host/real_clock.ts";
import { sleep } from "../base/clock.ts";
import { writeAll } from "../base/duplex.ts";
import { printable } from "../base/printable.ts";
import { outputStream } from "@/cli/output_stream.ts";
import type { AgentOptions } from "../model/cluster/agent_options.ts";
import type {
  BackgroundAgent,
  BuildInfo,
  CliEnvironment,
  InputStream,
  OutputStream,
} from "@/cli/environment.ts";
import { runHelper } from "../adapters/host/run_helper.ts";
import { FleetError } from "../base/errors.ts";
import { END_OF_INPUT, typeKey } from "./hidden_line.ts";
import { installedCommand } from "./installed_command.ts";
import { onInterrupt, requireLinux, wasInterrupted } from "./platform.ts";

/**
 * The real environment of a command line process. The code of the agent and the lab is loaded only
 * on demand.
 */
export function cliEnvironment(build: BuildInfo): CliEnvironment {
  let endsWithReader = false;
  const onReaderLeft = () => {
    if (endsWithReader) Deno.exit(0);
  };
  const environment: CliEnvironment = {
    build,
    stdout: output(Deno.stdout, onReaderLeft),
    stderr: output(Deno.stderr, onReaderLeft),
    endWithReader: () => void (endsWithReader = true),
    stdin: input(),
    variable: (name) => Deno.env.get(name),
    cwd: () => Deno.cwd(),
    readFile: (path, use) =>
      readLimitedFile(path, use).catch((cause) => {
        if (!(cause instanceof Deno.errors.NotFound)) throw cause;
        throw new FleetError("not-found", `no such file: ${path}`, { cause });
      }),
    exists: async (path) =>
      !await isAbsolute(path) || await Deno.stat(path).then(() => true, () => false),
    examinePath: async (path, packs, hollow) =>
      (await import("../adapters/host/project_files.ts")).examinePath(
        path,
        packs ? Deno.readFile : undefined,
        hollow,
      ),
    accessOf: async (path) => (await import("../adapters/host/project_files.ts")).accessOf(path),
    createFolder: (path) => Deno.mkdir(path, { recursive: true }),
    isMachine: (hostname, address) =>
      Deno.hostname() === hostname &&
      Deno.networkInterfaces().some((one) => one.address === address),
    replaceFile,
    newEntries: async () => {
      const { canCreateFor, compareEntry, createEntries, kindAt, rewriteFile, setAside } =
        await import("../adapters/host/new_entries.ts");
      return { canCreateFor, compareEntry, createEntries, kindAt, rewriteFile, setAside };
    },
    saveArchive: async (...args) => {
      const { saveArchive } = await import("../adapters/host/save_archive.ts");
      return await saveArchive(...args);
    },
    now: () => Date.now(),
    timeZone: () => Temporal.Now.timeZoneId(),
    sleep: (ms, signal) => sleep(realClock, ms, signal),
    onInterrupt,
    wasInterrupted,
    exit: (code) => Deno.exit(code),
    onResize,
    runHelper,
    runProgram,
    edit,
    ssh: async (...given) => (await import("./ssh_tunnel.ts")).runBySsh(...given),
    login: async (login) => (await import("./ssh_tunnel.ts")).logIn(login),
    executable: () => {
      const { command, args } = installedCommand();
      return args.length === 0 ? command : undefined;
    },
    installScript,
    sshTunnel: async (destination) =>
      (await import("./ssh_tunnel.ts")).sshTunnel(
        destination,
        Deno.env.get("FLEET_REMOTE_SOCKET") || undefined,
      ),
    startAgentInBackground,
    runAgent: async (options) => {
      requireLinux("an agent");
      return await (await import("./agent.ts")).runAgent(options, environment);
    },
    lab: async () => {
      requireLinux("a lab");
      return (await import("./lab.ts")).labCommands();
    },
  };
  return environment;
}

const encoder = new TextEncoder();

/** Loaded on demand, because Node's modules slow down the start of every command. */
const nodePath = () => import("node:path");

async function isAbsolute(path: string): Promise<boolean> {
  return Deno.build.os === "windows" ? (await nodePath()).isAbsolute(path) : path.startsWith("/");
}

/** Assumed height of a terminal that only reports its width. */
const USUAL_ROWS = 24;

function output(
  stream: typeof Deno.stdout | typeof Deno.stderr,
  onReaderLeft: () => void,
): OutputStream {
  const writeBytes = (bytes: Uint8Array) => {
    try {
      for (let done = 0; done < bytes.length;) done += stream.writeSync(bytes.subarray(done));
    } catch (error) {
      // A reader such as `head` may stop early, which is not an error.
      if (!(error instanceof Deno.errors.BrokenPipe)) throw error;
      onReaderLeft();
    }
  };
  const size = () => {
    try {
      // A terminal that does not know its width or height reports 0.
      const { rows, columns } = Deno.consoleSize();
      return columns > 0 ? { rows: rows || USUAL_ROWS, columns } : undefined;
    } catch {
      return undefined;
    }
  };
  return outputStream({
    writeBytes,
    size,
    isTTY: stream.isTerminal(),
    columns: () => size()?.columns ?? 80,
  });
}

async function replaceFile(
  given: string,
  bytes: Uint8Array,
  mode: number | "same" = 0o600,
): Promise<void> {
  const path = mode === "same" ? await Deno.realPath(given).catch(() => given) : given;
  const folder = (await nodePath()).dirname(path);
  await Deno.mkdir(folder, { recursive: true });
  // A person may have a compose.yaml.new of their own.
  const part = `${path}.${mode === "same" ? "fleet-" : ""}new`;
  {
    const first = mode === "same" ? 0o600 : mode;
    using file = await Deno.open(part, { write: true, create: true, truncate: true, mode: first });
    await writeAll(file, bytes);
    await file.sync();
  }
  if (mode === "same" && Deno.build.os !== "windows") {
    const old = await Deno.stat(path).catch(() => Deno.stat(folder));
    // Only root can give a file away.
    await Deno.chown(part, old.uid, old.gid).catch(() => {});
    await Deno.chmod(part, old.mode! & (old.isFile ? 0o777 : 0o644));
  }
  await Deno.rename(part, path);
}

function input(): InputStream {
  let all: Promise<Uint8Array> | undefined;
  return {
    isTTY: Deno.stdin.isTerminal(),
    isPiped() {
      try {
        const { isFifo, isSocket, isFile, size } = Deno.statSync("/dev/stdin");
        return Boolean(isFifo || isSocket) || isFile && size > 0;
      } catch {
        // Windows has no such path.
        return !Deno.stdin.isTerminal();
      }
    },
    readAll: (use) => all ??= readLimitedStream("standard input", Deno.stdin.readable, use),
    chunks,
    setRaw: (raw) => Deno.stdin.setRaw(raw),
    // The read blocks on purpose. Hidden input puts the terminal in raw mode, and no other code may
    // run until the normal mode is restored.
    readLine: (options = {}) => Promise.resolve(readLine(options)),
  };
}

async function* chunks(): AsyncGenerator<Uint8Array> {
  const buffer = new Uint8Array(CHUNK_BYTES);
  for (let n = await Deno.stdin.read(buffer); n !== null; n = await Deno.stdin.read(buffer)) {
    yield buffer.slice(0, n);
  }
}

/** Size limit of one read from standard input. */
const CHUNK_BYTES = 64 * 1024;
/** Maximum length of the user's reply to a prompt, in bytes. */
const MAX_LINE = 64 * 1024;

function readLine({ prompt, hidden }: { prompt?: string; hidden?: boolean }): string | undefined {
  const raw = hidden === true && Deno.stdin.isTerminal();
  if (raw) Deno.stdin.setRaw(true, { cbreak: true });
  const bytes: number[] = [];
  try {
    // Only now: the terminal would show what is typed or pasted before the echo is off.
    if (prompt && Deno.stdin.isTerminal()) Deno.stderr.writeSync(encoder.encode(printable(prompt)));
    const one = new Uint8Array(1);
    while (bytes.length < MAX_LINE) {
      const count = Deno.stdin.readSync(one);
      const key = one[0]!;
      if (count === null || (raw && key === END_OF_INPUT)) {
        return bytes.length === 0 ? undefined : text(bytes);
      }
      if (key === 10 || key === 13) break;
      if (raw) typeKey(bytes, key);
      else bytes.push(key);
    }
  } finally {
    if (raw) {
      Deno.stdin.setRaw(false);
      Deno.stderr.writeSync(encoder.encode("\n"));
    }
  }
  return text(bytes);
}

function text(bytes: readonly number[]): string {
  return new TextDecoder().decode(new Uint8Array(bytes)).replace(/\r$/, "");
}

function onResize(handler: () => void): () => void {
  if (Deno.build.os === "windows") return () => {};
  Deno.addSignalListener("SIGWINCH", handler);
  return () => Deno.removeSignalListener("SIGWINCH", handler);
}

async function runProgram(
  command: string,
  args: readonly string[],
  { variables, input, inheritsInput, output }: Parameters<CliEnvironment["runProgram"]>[2],
): Promise<number | undefined> {
  try {
    const child = new Deno.Command(command, {
      args: [...args],
      env: { ...variables },
      stdin: inheritsInput ? "inherit" : input === undefined ? "null" : "piped",
      stdout: output ? "piped" : "inherit",
      stderr: output ? "piped" : "inherit",
    }).spawn();
    if (input !== undefined) {
      const writer = child.stdin.getWriter();
      // Ignore a broken pipe: if the program exits before reading all input, it reports its own
      // error.
      await writer.write(encoder.encode(input)).catch(() => {});
      await writer.close().catch(() => {});
    }
    if (output) {
      await Promise.all([child.stdout, child.stderr].map(async (stream) => {
        for await (const text of stream.pipeThrough(new TextDecoderStream())) output(text);
      }));
    }
    return (await child.status).code;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined;
    throw error;
  }
}

/**
 * Opens `text` in the user's editor, as a file called `name` in a new folder that other users
 * cannot read.
 */
async function edit(name: string, text: string): Promise<string> {
  const editor = Deno.env.get("VISUAL") || Deno.env.get("EDITOR") || "vi";
  const folder = await Deno.makeTempDir({ prefix: "fleet-edit-" });
  try {
    const path = `${folder}/${name}`;
    await Deno.writeTextFile(path, text, { mode: 0o600 });
    // Run the editor through a shell, because $VISUAL and $EDITOR can contain arguments, such as
    // `code --wait`.
    const { code } = await new Deno.Command("sh", {
      args: ["-c", `${editor} "$1"`, "sh", path],
      stdin: "inherit",
      stdout: "inherit",
      stderr: "inherit",
    }).spawn().status;
    if (code !== 0) {
      throw new FleetError("canceled", `${editor} ended with code ${code}: nothing was changed`);
    }
    return await Deno.readTextFile(path);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

/**
 * Reads `install.sh`. In a build, the file is next to the program. When fleet runs from source, it
 * is in the repository root.
 */
async function installScript(): Promise<Uint8Array> {
  const built = await Deno.readFile(new URL("./install.sh", import.meta.url)).catch(() =>
    undefined
  );
  return built ?? await Deno.readFile(new URL("../../install.sh", import.meta.url));
}

async function startAgentInBackground(options: AgentOptions): Promise<BackgroundAgent> {
  requireLinux("an agent");
  await Deno.mkdir(options.dataDir, { recursive: true, mode: 0o700 });
  const logFile = `${options.dataDir}/agent.log`;
  const { command, args } = installedCommand();
  const flags = [
    ["--data-dir", options.dataDir],
    ["--socket", options.socket],
    ["--docker-host", options.dockerHost],
    ["--listen-addr", options.listenAddr],
    ["--hostname", options.hostname],
    ["--log-level", options.logLevel],
    ["--log-format", options.logFormat],
    ["--settings-file", options.settingsFile],
    ["--raft-tick", `${options.raftTickMs}ms`],
    ["--tcp-addr", options.tcp?.address],
    ["--tlscacert", options.tcp?.ca],
    ["--tlscert", options.tcp?.cert],
    ["--tlskey", options.tcp?.key],
    ["--allow-loose-modes", options.allowLooseModes && "true"],
    ["--mesh-backend", options.meshBackend],
    ["--metrics-addr", options.metricsAddr],
    ["--ui-addr", options.uiAddr],
    ["--ui-cert", options.uiCert],
    ["--ui-key", options.uiKey],
  ].flatMap(([flag, value]) => value === undefined ? [] : [`${flag}=${value}`]);
  // Deno cannot redirect a child's output to a file, so a shell does the redirection; `exec` then
  // replaces the shell with the agent.
  const child = new Deno.Command("/bin/sh", {
    args: ["-c", 'exec "$@" >>"$0" 2>&1', logFile, command, ...args, "agent", ...flags],
    cwd: options.dataDir,
    stdin: "null",
    stdout: "null",
    stderr: "null",
    detached: true,
  }).spawn();
  const early = await Promise.race([child.status, sleep(realClock, 50).then(() => undefined)]);
  if (early) {
    throw new FleetError("unavailable", `the agent did not start; see ${logFile}`);
  }
  child.unref();
  return { pid: child.pid, logFile };
}
