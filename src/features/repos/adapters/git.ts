import { FleetError } from "../../../base/errors.ts";
import { missingSentence } from "../../../base/programs.ts";
import { machineFamily } from "../../../base/installed.ts";
import { readText } from "../../../base/read_text.ts";
import { quoted } from "../../../base/shell_words.ts";
import { isOverSsh } from "../model/repo.ts";
import type { RepoAccess } from "../model/repo.ts";

const CONNECT_S = 15;
/** A transfer that stays below this rate for a minute is cancelled. */
const SLOW = { bytesPerSecond: 1_000, seconds: 60 };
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

/**
 * Returns the newest commit of the branch, and the server's SSH keys if `access` has none yet.
 * @throws FleetError not-found without such a branch, unavailable when git fails
 */
export async function newestCommit(
  access: RepoAccess,
  signal: AbortSignal,
): Promise<{ commit: string; hostKeys?: string }> {
  const { url, branch } = access;
  const ref = branch === undefined ? "HEAD" : `refs/heads/${branch}`;
  return await withKeys(access, async (variables, keys) => {
    const answer = await git(["ls-remote", "--", url, ref], variables, signal);
    // git also lists references whose names merely end with `ref`.
    const line = answer.split("\n").find((one) => one.endsWith(`\t${ref}`)) ?? "";
    const [, commit] = /^([0-9a-f]{40,64})\t/.exec(line) ?? [];
    if (commit === undefined) {
      throw new FleetError(
        "not-found",
        branch === undefined
          ? "the repository is empty, or its main branch has another name: choose one with --branch"
          : `there is no branch ${branch}`,
      );
    }
    const hostKeys = await keys();
    return { commit, ...(hostKeys === undefined ? {} : { hostKeys }) };
  });
}

/**
 * Checks out `commit` into `folder`; the commit must be the head of the branch. The git directory
 * is kept next to `folder`. Untracked files are preserved, unless git fails and `folder` has to be
 * recreated.
 * @returns the paths of all files of the commit
 */
export async function checkOut(
  access: RepoAccess,
  commit: string,
  folder: string,
  signal: AbortSignal,
): Promise<string[]> {
  const data = `${folder}.git`;
  const own = [`--git-dir=${data}`, `--work-tree=${folder}`];
  const empty = async () => {
    for (const old of [folder, data]) await Deno.remove(old, { recursive: true }).catch(() => {});
    await Deno.mkdir(folder, { recursive: true, mode: 0o700 });
  };
  // Earlier versions ran git with the agent's umask, and git does not correct existing modes.
  const mode = await Deno.stat(`${data}/HEAD`).then((info) => info.mode!, () => undefined);
  if (mode !== undefined && (mode & 0o004) === 0) await empty();
  await Deno.mkdir(folder, { recursive: true, mode: 0o700 });
  return await withKeys(access, async (variables) => {
    const run = (...args: string[]) => git([...own, ...args], variables, signal);
    const ref = access.branch === undefined ? "HEAD" : `refs/heads/${access.branch}`;
    const get = async () => {
      await run("init", "--quiet", "--template=");
      await run("fetch", "--quiet", "--depth=1", "--no-tags", "--", access.url, ref);
      const fetched = (await run("rev-parse", "FETCH_HEAD")).trim();
      if (fetched !== commit) {
        throw new FleetError("unavailable", "a newer commit arrived while the files were read");
      }
      await run("reset", "--quiet", "--hard", commit);
    };
    await get().catch(async (error: unknown) => {
      // Delete everything and retry, because a killed git process leaves lock files and perhaps
      // incomplete objects. The working tree must go too: otherwise files from earlier commits
      // would look untracked and never be removed.
      if (signal.aborted) throw error;
      await empty();
      await get();
    });
    return (await run("ls-files", "-z")).split("\0").filter((path) => path !== "");
  });
}

type Variables = Readonly<Record<string, string>>;

/**
 * Runs `work` with the environment variables that give git access to the repository. Key files
 * exist only while `work` runs.
 */
async function withKeys<T>(
  { url, secrets, hostKeys }: RepoAccess,
  work: (variables: Variables, keys: () => Promise<string | undefined>) => Promise<T>,
): Promise<T> {
  if (!isOverSsh(url)) return await work(tokenVariables(url, secrets.Token), () => none);
  const folder = await Deno.makeTempDir({ prefix: "fleet-git-" });
  try {
    const [key, known] = [`${folder}/key`, `${folder}/known_hosts`];
    await Deno.writeTextFile(key, `${(secrets.Key ?? "").trim()}\n`, { mode: 0o600 });
    await Deno.writeTextFile(known, hostKeys ?? "");
    const options = {
      IdentitiesOnly: "yes",
      BatchMode: "yes",
      ConnectTimeout: String(CONNECT_S),
      ServerAliveInterval: String(CONNECT_S),
      UserKnownHostsFile: known,
      GlobalKnownHostsFile: "/dev/null",
      // Accept any key at the first connection; later connections require the same key.
      StrictHostKeyChecking: hostKeys === undefined ? "accept-new" : "yes",
    };
    const words = Object.entries(options).flatMap(([name, value]) => ["-o", `${name}=${value}`]);
    const command = ["ssh", "-F", "/dev/null", "-i", key, ...words].map(quoted).join(" ");
    return await work({ GIT_SSH_COMMAND: command }, async () => {
      return hostKeys === undefined ? await Deno.readTextFile(known) : undefined;
    });
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

const none = Promise.resolve(undefined);

/**
 * A git credential helper that supplies the user name and token. git calls the helper only for the
 * server in the repository's URL. If that server redirects git to another server, the helper is not
 * called for the other server.
 */
const HELPER =
  `!f() { test "$1" = get && printf 'username=%s\\npassword=%s\\n' "$GIT_LOGIN_USER" "$GIT_LOGIN_TOKEN"; }; f`;

/**
 * Environment variables with the login and the settings for git. The token is not passed on the
 * command line, because all users of the machine can read a program's command line.
 */
function tokenVariables(url: string, token: string | undefined): Variables {
  const { origin, username } = new URL(url);
  const settings: Record<string, string> = {
    "http.lowSpeedLimit": String(SLOW.bytesPerSecond),
    "http.lowSpeedTime": String(SLOW.seconds),
    ...(token === undefined ? {} : { [`credential.${origin}.helper`]: HELPER }),
  };
  return {
    ...(token === undefined ? {} : {
      GIT_LOGIN_USER: decodeURIComponent(username) || "fleet",
      GIT_LOGIN_TOKEN: token.trim(),
    }),
    GIT_CONFIG_COUNT: String(Object.keys(settings).length),
    ...Object.fromEntries(
      Object.entries(settings).flatMap(([name, value], i) => [
        [`GIT_CONFIG_KEY_${i}`, name],
        [`GIT_CONFIG_VALUE_${i}`, value],
      ]),
    ),
  };
}

/**
 * Runs git, ignoring the system-wide and per-user git configuration.
 * @throws FleetError with git's error message
 */
async function git(
  args: readonly string[],
  variables: Variables,
  signal: AbortSignal,
): Promise<string> {
  const passed = Object.entries(Deno.env.toObject()).filter(([name]) => PASSED.test(name));
  const limit = AbortSignal.timeout(TIMEOUT_MS);
  await using child = new Deno.Command("/bin/sh", {
    args: ["-c", WITH_UMASK, "git", ...args],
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
