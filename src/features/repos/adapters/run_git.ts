import { FleetError } from "@/src/base/errors.ts";
import { missingSentence } from "@/src/base/programs.ts";
import { machineFamily } from "@/src/base/installed.ts";
import { readText } from "@/src/base/read_text.ts";

const TIMEOUT_MS = 10 * 60_000;
/** The most that git may print. A small repository can list millions of files. */
const MAX_OUTPUT_MIB = 32;
/** Environment variables that are passed on to git: proxies, CA certificates and `PATH`. */
const PASSED = /^((https?|no|all)_proxy|SSL_CERT_(FILE|DIR)|GIT_SSL_CAINFO|PATH)$/i;
/**
 * Starts git with the usual umask. Builds copy the modes of a checkout into images, in which
 * programs may not run as root. The folders above a checkout keep it private.
 */
const WITH_UMASK = 'umask 022; exec git "$@"';
/** The shell's exit code for a program that it does not find. */
const NOT_FOUND = 127;

export type Variables = Readonly<Record<string, string>>;

/**
 * Runs git, ignoring the system-wide and per-user git configuration.
 * @throws FleetError with git's error message
 */
export async function git(
  args: readonly string[],
  variables: Variables,
  signal: AbortSignal,
  cwd = "/",
): Promise<string> {
  const passed = Object.entries(Deno.env.toObject()).filter(([name]) => PASSED.test(name));
  const limit = AbortSignal.timeout(TIMEOUT_MS);
  await using child = new Deno.Command("/bin/sh", {
    args: ["-c", WITH_UMASK, "git", ...args],
    cwd,
    clearEnv: true,
    env: {
      ...Object.fromEntries(passed),
      HOME: "/nonexistent",
      LC_ALL: "C",
      GIT_CONFIG_NOSYSTEM: "1",
      GIT_CONFIG_GLOBAL: "/dev/null",
      GIT_TERMINAL_PROMPT: "0",
      GIT_ALLOW_PROTOCOL: "http:https:ssh",
      ...variables,
    },
    stdin: "null",
    stdout: "piped",
    stderr: "piped",
    signal: AbortSignal.any([signal, limit]),
  }).spawn();
  const size = { maxBytes: MAX_OUTPUT_MIB * 1024 * 1024, tooLong };
  const [stdout, stderr, output] = await Promise.all([
    readText(child.stdout, size),
    readText(child.stderr, size),
    child.status,
  ]);
  if (output.code === NOT_FOUND) {
    throw new FleetError("unavailable", missingSentence("git", machineFamily()));
  }
  signal.throwIfAborted();
  if (limit.aborted) throw new FleetError("timeout", "the repository took more than 10 minutes");
  if (output.success) return stdout;
  throw new FleetError("unavailable", reason(stderr));
}

const tooLong = () =>
  new FleetError(
    "invalid",
    `git printed more than ${MAX_OUTPUT_MIB} MiB about the repository: move the stacks to a smaller one`,
  );

/**
 * Turns the error output of git or ssh into a sentence. For common failures, the sentence also says
 * how to fix the problem.
 */
function reason(text: string): string {
  if (/Host key verification failed/.test(text)) {
    return "the server's SSH key is not the one that was pinned: if it was changed on purpose, remove the repo and add it again";
  }
  if (
    /could not read (?:Username|Password)|Authentication failed|HTTP Basic: Access denied|returned error: 40[13]/
      .test(text)
  ) {
    return "the repository cannot be opened: it needs a token that may read it (--token-file), or another address";
  }
  if (/Permission denied \(/.test(text)) {
    return "this key cannot open the repository: allow its public half to read the repository there";
  }
  const lines = text.split("\n").map((line) => line.trim()).filter((line) =>
    line !== "" && !/^(hint|warning|Warning): /.test(line)
  );
  return `git: ${lines.slice(0, 3).join("; ").replace(/^fatal: /, "") || "no reason given"}`;
}
