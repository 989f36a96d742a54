import { isAbsolute } from "node:path";
import { FleetError } from "@/src/base/errors.ts";
import { BuildLog } from "@/src/core/stack/build/build_log.ts";
import { BuildError } from "@/src/core/stack/build/build_error.ts";

const MAX_BUILD_MS = 60 * 60_000;
const MAX_OUTPUT = 4_000;
const LAST_LINES = 3;
/** The agent's variables that docker gets: its own settings and logins, proxies, CA certificates. */
const PASSED = /^((https?|no|all)_proxy|SSL_CERT_(FILE|DIR)|PATH|HOME|TMPDIR|DOCKER_CONFIG)$/i;

/** Runs builds, and keeps the last lines of their output to explain a failure. */
export class BuildOutput {
  readonly #errors = new BuildLog();
  readonly #inherited: Readonly<Record<string, string>>;

  constructor(agentVariables = Deno.env.toObject()) {
    const passed = Object.entries(agentVariables).filter(([name]) => PASSED.test(name));
    this.#inherited = Object.fromEntries(passed);
  }

  /** Keeps the lines of a secret or an argument out of explanations. */
  hide(text: string): void {
    this.#errors.hide(text);
  }

  async run(
    command: string,
    args: readonly string[],
    { variables, input, signal, cwd = "/", log }: {
      /** Receives the whole output. */
      readonly log?: BuildLog | undefined;
      readonly cwd?: string;
      readonly variables: Readonly<Record<string, string>>;
      readonly input?: string;
      readonly signal: AbortSignal;
    },
  ): Promise<number | undefined> {
    const limit = AbortSignal.any([signal, AbortSignal.timeout(MAX_BUILD_MS)]);
    let child: Deno.ChildProcess;
    try {
      child = new Deno.Command(command, {
        args: [...args],
        cwd,
        clearEnv: true,
        env: { ...variables, ...this.#inherited },
        stdin: "piped",
        stdout: "piped",
        stderr: "piped",
        signal: limit,
      }).spawn();
    } catch (error) {
      if (error instanceof Deno.errors.NotFound) return undefined;
      throw error;
    }
    const writer = child.stdin.getWriter();
    if (input !== undefined) await writer.write(new TextEncoder().encode(input)).catch(() => {});
    await writer.close().catch(() => {});
    await Promise.all([child.stdout, child.stderr].map(async (stream) => {
      for await (const text of stream.pipeThrough(new TextDecoderStream())) {
        log?.add(text);
        if (stream === child.stderr) this.#errors.add(text);
      }
    }));
    const { code } = await child.status;
    signal.throwIfAborted();
    if (limit.aborted) {
      throw new FleetError(
        "timeout",
        "a build took more than an hour: shorten it, or build the image elsewhere",
      );
    }
    return code;
  }

  /** Adds the last lines of a failed build's output. The deployment's record has all of it. */
  explained(error: unknown): unknown {
    const shown = this.#errors.text().slice(-MAX_OUTPUT);
    const lines = shown.trim().split("\n").slice(-LAST_LINES).join("; ");
    if (!(error instanceof BuildError) || lines === "") return error;
    return new FleetError(error.kind, `${error.reason}: ${lines}`);
  }
}

/**
 * The files and folders of this machine that `docker build` reads with these arguments.
 * @throws FleetError forbidden for an image in an `oci-layout:` folder
 */
export function buildPaths(args: readonly string[]): string[] {
  return args.flatMap((word, i) => {
    const flag = args[i - 1] ?? "";
    if (/^(oci-layout:|.*=oci-layout:)/.test(word)) throw outside(word);
    const value = word.slice(word.indexOf("=") + 1);
    if (flag === "--ssh") return word.includes("=") ? value : [];
    if (flag === "--secret" || flag === "--cache-from") {
      return [...word.matchAll(/(?:^|,)src=([^,]*)/g)].map(([, path]) => path!);
    }
    if (flag === "--build-context") return /^[a-z-]+:/.test(value) ? [] : value;
    const isPath = flag === "--file" || i === args.length - 1;
    return isPath && isAbsolute(word) ? word : [];
  });
}

const outside = (path: string) => new FleetError("forbidden", `${path} is outside the repository`);
