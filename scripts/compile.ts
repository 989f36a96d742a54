/**
 * Builds `dist/fleet`, one executable with everything in it, which unpacks itself into a cache at
 * its first start. Tests and releases use this kind. `--official` builds with `deno compile`
 * instead: that downloads a runtime, and crashes on kernels with 16 KB
 * pages. `fleet --version` names the kind.
 *
 *     deno task compile [--official] [--force]
 *     deno task compile --output FILE [--arch x86_64|aarch64]
 *     deno task compile --output FILE --as VERSION
 *
 * `--output` builds a release executable for either architecture, using the runtime pinned in
 * `runtimes.ts`. `--as` is for testing upgrades: it builds for this machine, using the running
 * Deno, and makes the executable report the given version.
 */
import { createHash } from "node:crypto";
import { withFileLock } from "@/src/adapters/lab_hosts/lock.ts";
import { bundle, COMMAND_FLAGS, RUN_FLAGS, V8_FLAGS } from "./bundle.ts";
import { fromRoot } from "./run.ts";
import { type Architecture, ARCHITECTURES, runtimeFor } from "./runtimes.ts";
import { packSelfExtracting } from "./self_extracting.ts";

const DIST = fromRoot("dist");
const OUTPUT = `${DIST}/fleet`;
const STAMP = `${DIST}/fleet.stamp`;
/** Files and folders that the executable depends on. */
const SOURCES = ["main.ts", "deno.json", "deno.lock", "src", "cli", "ui", "scripts", "install.sh"];
/** How long to wait for another build in this checkout. */
const LOCK_TIMEOUT_MS = 120_000;
/** The time limit for `deno compile`. It is long enough to download the runtime. */
const OFFICIAL_TIMEOUT_MS = 300_000;

type Kind = "official" | "self-extracting";

interface CompileOptions {
  /** The default is `self-extracting`. */
  readonly kind?: Kind;
  /** Build even if nothing has changed. */
  readonly force?: boolean;
}

/** Builds a self-extracting executable that reports `version` as its version. */
async function compileAs(version: string, output: string): Promise<void> {
  await packBundle({ deno: Deno.execPath(), arch: Deno.build.arch, output, version });
}

/** Builds a release executable for `arch`. The build machine can have either architecture. */
export async function compileFor(arch: Architecture, output: string): Promise<void> {
  await packBundle({ deno: await runtimeFor(arch, `${DIST}/cache`), arch, output });
}

async function packBundle(
  { deno, arch, output, version }: { deno: string; arch: string; output: string; version?: string },
): Promise<void> {
  await Deno.mkdir(`${DIST}/cache`, { recursive: true });
  const folder = await Deno.makeTempDir({ dir: DIST, prefix: "bundle-" });
  try {
    await bundle(`${folder}/app`, {
      ...(version === undefined ? {} : { __FLEET_VERSION__: version }),
      __FLEET_COMMIT__: await currentCommit(),
      __FLEET_BUILD_KIND__: "self-extracting",
    });
    await packSelfExtracting({
      deno,
      arch,
      app: `${folder}/app`,
      flags: RUN_FLAGS,
      commandFlags: COMMAND_FLAGS,
      output,
      cache: `${DIST}/cache`,
    });
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

export async function compile(options: CompileOptions = {}): Promise<void> {
  await Deno.mkdir(`${DIST}/cache`, { recursive: true });
  await withFileLock(`${DIST}/.lock`, "dist", LOCK_TIMEOUT_MS, async () => {
    const started = performance.now();
    const commit = await currentCommit();
    const stamp = await sourceStamp(options.kind ?? "self-extracting", commit);
    if (!options.force && await isFile(OUTPUT) && await readOr(STAMP, "") === stamp) {
      console.log("dist/fleet is up to date");
      return;
    }
    await Deno.remove(STAMP).catch(() => {});
    const kind = await build(options, commit);
    await Deno.writeTextFile(STAMP, stamp);
    const megabytes = ((await Deno.stat(OUTPUT)).size / 1e6).toFixed(1);
    const seconds = ((performance.now() - started) / 1000).toFixed(1);
    console.log(`dist/fleet: ${kind}, ${megabytes} MB, in ${seconds} s`);
  });
}

async function build(options: CompileOptions, commit: string): Promise<Kind> {
  const folder = await Deno.makeTempDir({ dir: DIST, prefix: "bundle-" });
  const make = async (kind: Kind): Promise<string> => {
    const target = `${folder}/${kind}`;
    await bundle(target, { __FLEET_COMMIT__: commit, __FLEET_BUILD_KIND__: kind });
    return target;
  };
  try {
    if (options.kind === "official") {
      const failure = await compileOfficially(await make("official"));
      if (failure === undefined) return "official";
      throw new Error(`deno compile failed: ${failure}`);
    }
    await packSelfExtracting({
      deno: Deno.execPath(),
      arch: Deno.build.arch,
      app: await make("self-extracting"),
      flags: RUN_FLAGS,
      commandFlags: COMMAND_FLAGS,
      output: OUTPUT,
      cache: `${DIST}/cache`,
    });
    return "self-extracting";
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

/** Runs `deno compile`. Resolves to the reason if it fails, or to undefined if it succeeds. */
async function compileOfficially(folder: string): Promise<string | undefined> {
  const child = new Deno.Command(Deno.execPath(), {
    args: [
      "compile",
      "--no-check",
      "--no-config",
      "-A",
      "--unstable-http",
      "--unstable-net",
      V8_FLAGS,
      "--include",
      folder,
      "--output",
      OUTPUT,
      `${folder}/main.js`,
    ],
    env: { NO_COLOR: "1" },
    stdin: "null",
    stdout: "null",
    stderr: "piped",
    signal: AbortSignal.timeout(OFFICIAL_TIMEOUT_MS),
  });
  const { success, signal, stderr } = await child.output();
  if (success) return undefined;
  if (signal) return "it took too long";
  return new TextDecoder().decode(stderr).trim().split("\n").slice(-3).join(" ");
}

/**
 * The current commit, with `-changed` appended if there are uncommitted changes; `unknown` outside
 * a git repository.
 */
export async function currentCommit(): Promise<string> {
  const git = async (...args: string[]): Promise<string | undefined> => {
    try {
      const { success, stdout } = await new Deno.Command("git", {
        args: ["-C", fromRoot(""), ...args],
        stderr: "null",
      }).output();
      return success ? new TextDecoder().decode(stdout).trim() : undefined;
    } catch {
      // git is not installed.
      return undefined;
    }
  };
  const commit = await git("rev-parse", "--short=12", "HEAD");
  if (!commit) return "unknown";
  const changed = await git("status", "--porcelain", "--", ...SOURCES);
  return changed === "" ? commit : `${commit}-changed`;
}

/**
 * A hash of everything that affects the result: the requested kind, all sources, Deno's version and
 * the commit.
 */
async function sourceStamp(kind: string, commit: string): Promise<string> {
  const hash = createHash("sha256").update(`${kind} ${commit} ${Deno.version.deno}\n`);
  const visit = async (path: string): Promise<void> => {
    const info = await Deno.stat(path).catch(() => undefined);
    if (info?.isFile) hash.update(`${path} ${info.size}\n`).update(await Deno.readFile(path));
    if (!info?.isDirectory) return;
    const names = (await Array.fromAsync(Deno.readDir(path))).map((entry) => entry.name).sort();
    for (const name of names) await visit(`${path}/${name}`);
  };
  for (const path of SOURCES) await visit(fromRoot(path));
  return hash.digest("hex");
}

async function isFile(path: string): Promise<boolean> {
  return await Deno.stat(path).then((info) => info.isFile, () => false);
}

async function readOr(path: string, otherwise: string): Promise<string> {
  return await Deno.readTextFile(path).catch(() => otherwise);
}

if (import.meta.main) {
  const kind = (["official", "self-extracting"] as const)
    .find((name) => Deno.args.includes(`--${name}`));
  const valueOf = (flag: string) => {
    const at = Deno.args.indexOf(flag);
    return at < 0 ? undefined : Deno.args[at + 1];
  };
  const [as, output, arch = Deno.build.arch] = ["--as", "--output", "--arch"].map(valueOf);
  try {
    const known = ARCHITECTURES.find((name) => name === arch);
    if (!known) throw new Error(`--arch is one of ${ARCHITECTURES.join(", ")}, not ${arch}`);
    if (as && output) await compileAs(as, output);
    else if (output) await compileFor(known, output);
    else await compile({ force: Deno.args.includes("--force"), ...(kind ? { kind } : {}) });
  } catch (error) {
    console.error(error instanceof Error ? error.message : error);
    Deno.exit(1);
  }
}
