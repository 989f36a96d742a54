/**
 * Downloads the Docker Engine of a Debian release into a folder, without installing it:
 *
 *     deno task engine bookworm|trixie|sid [FOLDER]
 *     fleet lab up --engine FOLDER
 *
 * The packages come from this machine's apt mirror, and apt verifies them. Only apt is needed. The
 * folder cannot be moved afterwards, because the programs are patched to find their dynamic loader
 * and libraries at its absolute path.
 */
import { defaultEngines } from "@/src/adapters/lab_hosts/layout.ts";
import { withFileLock } from "@/src/adapters/lab_hosts/lock.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { fromRoot } from "./run.ts";

/** Debian's releases, from the oldest engine to the newest: 20.10, 26.1, and 28.5 or newer. */
export const SUITES = ["bookworm", "trixie", "sid"] as const;
export type Suite = typeof SUITES[number];

const PACKAGES = ["docker.io", "patchelf"];
/**
 * In newer releases, docker.io does not contain the client. The client and its plugins `build` and
 * `compose` have packages of their own.
 */
const CLIENT_PACKAGES = ["docker-cli", "docker-buildx", "docker-compose"];
/**
 * The programs to copy. Users, the engine or containerd start them. Debian installs them in various
 * folders.
 */
const PROGRAMS = [
  ...["dockerd", "docker", "docker-proxy", "docker-init"],
  ...["containerd", "containerd-shim-runc-v2", "runc"],
];
const PLUGINS = ["docker-buildx", "docker-compose"];
const PLUGIN_FOLDERS = ["usr/libexec/docker/cli-plugins", "usr/lib/docker/cli-plugins"];
const PROGRAM_FOLDERS = ["usr/sbin", "usr/bin", "usr/libexec/docker", "sbin", "bin"];
/** Programs that come from other Debian packages under a different name. */
const OTHER_NAMES: Readonly<Record<string, string>> = { "docker-init": "tini-static" };
const KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg";

const APT_TIMEOUT_MS = 5 * 60_000;
const TOOL_TIMEOUT_MS = 60_000;
/** How long to wait for another run that fetches the same engine. */
const LOCK_TIMEOUT_MS = 6 * 60_000;

export const engineFolder = (suite: Suite): string => fromRoot(`dist/engines/${suite}`);

/**
 * The engine folders for a test's lab: those in `FLEET_LAB_ENGINE`, or else those of `suites`,
 * which are fetched if necessary.
 */
export async function testEngines(suites: readonly Suite[] = ["sid"]): Promise<readonly string[]> {
  if (defaultEngines().length > 0) return defaultEngines();
  for (const suite of suites) await fetchEngine(suite);
  return suites.map(engineFolder);
}

/**
 * Fetches the engine unless the folder already contains it. Returns the engine's version, such as
 * `28.5.2`.
 * @throws FleetError if apt or another program fails, or another run keeps the folder locked for
 * too long; Error if the packages are incomplete
 */
export async function fetchEngine(suite: Suite, folder = engineFolder(suite)): Promise<string> {
  await Deno.mkdir(folder, { recursive: true });
  const place = await Deno.realPath(folder);
  return await withFileLock(`${place}.lock`, place, LOCK_TIMEOUT_MS, async () => {
    const known = await Deno.readTextFile(`${place}/version`).catch(() => undefined);
    if (known !== undefined) return known;
    const work = `${place}.new`;
    try {
      // Remove any files left by an interrupted run.
      await Deno.remove(work, { recursive: true }).catch(() => {});
      await download(suite, `${work}/apt`);
      await unpack(`${work}/apt/cache/archives`, `${work}/root`);
      await assemble(`${work}/root`, `${work}/engine`, place);
      await Deno.remove(place, { recursive: true });
      await Deno.rename(`${work}/engine`, place);
    } finally {
      await Deno.remove(work, { recursive: true });
    }
    const versionOf = (program: string) =>
      must([`${place}/bin/${program}`, "--version"], { timeoutMs: TOOL_TIMEOUT_MS });
    for (const program of ["docker", "containerd", "runc"]) await versionOf(program);
    const said = await versionOf("dockerd");
    const version = /version ([^,\s+]+)/.exec(said)?.[1];
    if (!version) throw new Error(`${place}/bin/dockerd does not say its version: ${said}`);
    // Write the version file last. If the run is interrupted, the missing file makes the next run
    // fetch the engine again.
    await Deno.writeTextFile(`${place}/version`, version);
    return version;
  });
}

/**
 * Downloads the packages and their dependencies. apt keeps its package lists and cache in the
 * folder `state`.
 */
async function download(suite: Suite, state: string): Promise<void> {
  for (const folder of ["lists/partial", "cache/archives/partial"]) {
    await Deno.mkdir(`${state}/${folder}`, { recursive: true });
  }
  await Deno.writeTextFile(`${state}/status`, "");
  const signed = await Deno.stat(KEYRING).then(() => `[signed-by=${KEYRING}] `, () => "");
  await Deno.writeTextFile(
    `${state}/sources.list`,
    `deb ${signed}${await mirror()} ${suite} main\n`,
  );
  const settings = [
    ...[`Dir::State::Lists=${state}/lists`, `Dir::State::Status=${state}/status`],
    ...[`Dir::Etc::SourceList=${state}/sources.list`, "Dir::Etc::SourceParts=/dev/null"],
    ...["Dir::Etc::Preferences=/dev/null", "Dir::Etc::PreferencesParts=/dev/null"],
    ...[`Dir::Cache=${state}/cache`, "APT::Sandbox::User=root", "Acquire::Retries=3"],
  ].flatMap((setting) => ["-o", setting]);
  const apt = (program: string, ...args: string[]) =>
    must([program, ...settings, ...args], {
      timeoutMs: APT_TIMEOUT_MS,
      env: { DEBIAN_FRONTEND: "noninteractive", LC_ALL: "C" },
    });
  await apt("apt-get", "-qq", "update");
  const [client] = CLIENT_PACKAGES;
  const isApart = (await apt("apt-cache", "search", "--names-only", `^${client}$`)).trim() !== "";
  const packages = [...PACKAGES, ...(isApart ? CLIENT_PACKAGES : [])];
  const only = ["--yes", "--download-only", "--no-install-recommends"];
  await apt("apt-get", "-qq", ...only, "install", ...packages);
}

/**
 * The mirror that apt uses for this machine's Debian packages.
 * @throws Error with advice when apt knows no such mirror
 */
async function mirror(): Promise<string> {
  const format = "$(ORIGIN) $(REPO_URI)";
  const targets = await must(["apt-get", "indextargets", "--format", format]);
  const lines = targets.split("\n").filter((line) => line.startsWith("Debian "));
  // Skip the mirror for security updates, because it does not carry the full releases.
  const found = lines.find((line) => !/security/.test(line))?.split(" ")[1];
  if (!found) {
    throw new Error("apt knows no mirror of Debian: run apt-get update, on a Debian system");
  }
  return found;
}

async function unpack(archives: string, root: string): Promise<void> {
  for await (const { name } of Deno.readDir(archives)) {
    if (name.endsWith(".deb")) await must(["dpkg", "-x", `${archives}/${name}`, root]);
  }
}

/**
 * Copies the programs and libraries to `target`. The caller later moves `target` to `place`, so the
 * programs are patched to load their libraries from `place`.
 */
async function assemble(root: string, target: string, place: string): Promise<void> {
  const libraries = `${target}/lib`;
  await Deno.mkdir(`${target}/bin`, { recursive: true });
  for (const folder of [libraries, `${target}/cli-plugins`]) await Deno.mkdir(folder);
  // Older releases put libraries in both `/usr/lib` and `/lib`, with the C library only in `/lib`.
  for (const folder of [`${root}/usr/lib`, `${root}/lib`]) {
    for (const triplet of await names(folder)) {
      if (!/-linux-gnu/.test(triplet)) continue;
      const files = (await names(`${folder}/${triplet}`)).filter((name) => /\.so(\.|$)/.test(name));
      await must(["cp", "-a", ...files.map((name) => `${folder}/${triplet}/${name}`), libraries]);
    }
  }
  const loader = (await names(libraries)).find((name) => /^ld-linux.*\.so/.test(name));
  if (!loader) throw new Error("the packages have no dynamic loader");
  const patchelf = (...args: string[]) =>
    must([
      `${libraries}/${loader}`,
      "--library-path",
      libraries,
      `${root}/usr/bin/patchelf`,
      ...args,
    ], {
      timeoutMs: TOOL_TIMEOUT_MS,
    });
  const take = async (from: string, to: string) => {
    await Deno.copyFile(from, to);
    const isStatic = await patchelf("--print-interpreter", to).then(() => false, () => true);
    if (isStatic) return;
    // Use RPATH because, unlike RUNPATH, it also applies to indirect dependencies. Set RPATH first
    // and the interpreter second, in separate calls. Otherwise patchelf 0.18 produces Go programs
    // that crash.
    await patchelf("--force-rpath", "--set-rpath", `${place}/lib`, to);
    await patchelf("--set-interpreter", `${place}/lib/${loader}`, to);
  };
  for (const program of PROGRAMS) {
    const candidates = [program, OTHER_NAMES[program] ?? program]
      .flatMap((name) => PROGRAM_FOLDERS.map((folder) => `${root}/${folder}/${name}`));
    const from = await firstFile(candidates);
    if (!from) throw new Error(`the packages have no program ${program}`);
    await take(from, `${target}/bin/${program}`);
  }
  for (const plugin of PLUGINS) {
    const from = await firstFile(PLUGIN_FOLDERS.map((folder) => `${root}/${folder}/${plugin}`));
    if (from) await take(from, `${target}/cli-plugins/${plugin}`);
  }
}

async function names(folder: string): Promise<string[]> {
  return (await Array.fromAsync(Deno.readDir(folder)).catch(() => [])).map(({ name }) => name);
}

async function firstFile(paths: readonly string[]): Promise<string | undefined> {
  for (const path of paths) {
    if (await Deno.stat(path).then((info) => info.isFile, () => false)) return path;
  }
  return undefined;
}

if (import.meta.main) {
  try {
    const suite = SUITES.find((name) => name === Deno.args[0]);
    if (!suite) throw new Error(`name a release of Debian: ${SUITES.join(", ")}`);
    const folder = Deno.args[1] ?? engineFolder(suite);
    console.log(`Docker Engine ${await fetchEngine(suite, folder)} is in ${folder}`);
  } catch (error) {
    console.error(error instanceof Error ? error.message : error);
    Deno.exit(1);
  }
}
