#!/usr/bin/env node
/**
 * The command `fleet` of the npm package: runs the program with Deno, which comes from the package
 * `deno`. A published package has the program in `app`. A package that npm made from the repository
 * has the sources, and the first start bundles them into a cache folder.
 */
"use strict";
const { spawn, spawnSync } = require("node:child_process");
const { createHash, randomUUID } = require("node:crypto");
const fs = require("node:fs");
const os = require("node:os");
const path = require("node:path");

const ROOT = fs.realpathSync(path.join(__dirname, "..", ".."));
const INSTALLED = ROOT.split(path.sep).includes("node_modules");
const windows = process.platform === "win32";
const FORWARDED = windows ? ["SIGINT"] : ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"];
const SOURCES = ["main.ts", "deno.json", "deno.lock", "install.sh", "cli", "src", "ui", "scripts"];

/** A first start takes less time than this. */
const LEFT_OVER_MS = 3_600_000;

/** @returns {never} */
function fail(message) {
  console.error(`error: ${message}`);
  process.exit(1);
}

/** Exits with the reason if this machine is known to be unable to run Deno. */
function checkMachine() {
  if (process.platform !== "linux") return;
  const script = [path.join(ROOT, "app", "install.sh"), path.join(ROOT, "install.sh")]
    .find((file) => fs.existsSync(file));
  const { stdout } = spawnSync("sh", [script, "--print", "trouble"], { encoding: "utf8" });
  if (stdout && stdout.trim() !== "") fail(stdout.trim());
}

function findDeno() {
  const name = windows ? "deno.exe" : "deno";
  const libc = process.platform === "linux" ? "-glibc" : "";
  const platform = `@deno/${process.platform}-${process.arch}${libc}`;
  try {
    const deno = path.dirname(require.resolve("deno/package.json", { paths: [ROOT] }));
    const own = path.join(deno, name);
    if (fs.existsSync(own)) return own;
    return path.join(
      path.dirname(require.resolve(`${platform}/package.json`, { paths: [deno] })),
      name,
    );
  } catch {
    // A link to a checkout (npm install -g .) has no dependencies of its own.
    const { optionalDependencies: { deno } = {} } = require(path.join(ROOT, "package.json"));
    if (deno && !INSTALLED && !windows) {
      const where = ["-y", `deno@${deno}`, "eval", "console.log(Deno.execPath())"];
      const { stdout } = spawnSync("npx", where, { encoding: "utf8" });
      if (stdout && fs.existsSync(stdout.trim())) return stdout.trim();
    }
    return fail(
      `npm has installed no ${platform} with it: this platform has none, or optional packages were left out (npm install --include=optional)`,
    );
  }
}

/**
 * The same folders that the executable uses: the machine's cache for root, otherwise the user's.
 */
function cacheFolder() {
  if (process.env.FLEET_CACHE_DIR) return path.resolve(process.env.FLEET_CACHE_DIR);
  if (process.platform === "linux" && process.getuid() === 0) return "/var/cache/fleet";
  if (windows) return path.join(process.env.LOCALAPPDATA || os.homedir(), "fleet", "cache");
  return path.join(process.env.XDG_CACHE_HOME || path.join(os.homedir(), ".cache"), "fleet");
}

const short = (text) => createHash("sha256").update(text).digest("hex").slice(0, 16);

/**
 * The bundle of an installed package's sources. The name changes with every installation, even in
 * the same place.
 */
function bundled(deno) {
  const { ino, ctimeMs } = fs.statSync(path.join(ROOT, "package.json"));
  const cache = cacheFolder();
  const place = `npm-${short(ROOT)}-`;
  const folder = path.join(cache, `${place}${short(`${ino} ${ctimeMs}`)}`);
  if (fs.existsSync(path.join(folder, "flags.json"))) return folder;
  checkMachine();
  console.error("fleet: preparing the first start …");
  const work = path.join(cache, `.npm-${randomUUID()}`);
  const clean = () => fs.rmSync(work, { recursive: true, force: true });
  // A failure ends the process, which skips `finally`.
  process.once("exit", clean);
  try {
    // Deno does not resolve imports for sources inside node_modules.
    for (const name of SOURCES) {
      fs.cpSync(path.join(ROOT, name), path.join(work, "source", name), { recursive: true });
    }
    const app = path.join(work, "app");
    const { status, error } = spawnSync(
      deno,
      ["run", "--quiet", "--no-check", "-A", path.join(work, "source/scripts/npm/bundle.ts"), app],
      { stdio: ["ignore", 2, 2], cwd: path.join(work, "source") },
    );
    if (status !== 0) {
      fail(
        `the first start needs the npm registry, and failed${error ? `: ${error.message}` : ""}`,
      );
    }
    for (const name of fs.readdirSync(cache)) {
      const isReplaced = name.startsWith(place) && !isRunning(path.join(cache, name));
      if (isReplaced || isLeftOver(path.join(cache, name))) {
        fs.rmSync(path.join(cache, name), { recursive: true, force: true });
      }
    }
    fs.renameSync(app, folder);
  } catch (error) {
    // Another first start may have finished in the meantime.
    if (!fs.existsSync(path.join(folder, "flags.json"))) {
      fail(
        `cannot write to ${cache}: set FLEET_CACHE_DIR to a folder of your own (${error.message})`,
      );
    }
  } finally {
    clean();
  }
  return folder;
}

/** Whether a process runs this bundle. An agent of 0.6.0 or earlier cannot do without its files. */
function isRunning(folder) {
  if (process.platform !== "linux") return false;
  return fs.readdirSync("/proc").some((pid) => {
    try {
      return fs.readFileSync(`/proc/${pid}/cmdline`, "utf8").includes(`${folder}/main.js`);
    } catch {
      // The entry is no process, or the process has ended.
      return false;
    }
  });
}

/** Whether an interrupted first start has left this folder. */
function isLeftOver(folder) {
  const old = Date.now() - LEFT_OVER_MS;
  return path.basename(folder).startsWith(".npm-") &&
    fs.statSync(folder, { throwIfNoEntry: false })?.mtimeMs < old;
}

function programArguments(deno) {
  const packed = path.join(ROOT, "app");
  if (!fs.existsSync(packed) && !INSTALLED) {
    // `npm install -g .` creates a link to the checkout, which runs from source.
    return [
      "run",
      "-A",
      "--quiet",
      "--unstable-http",
      "--unstable-net",
      path.join(ROOT, "main.ts"),
    ];
  }
  const app = fs.existsSync(packed) ? packed : bundled(deno);
  const flags = JSON.parse(fs.readFileSync(path.join(app, "flags.json"), "utf8"));
  // COMMAND_FLAGS in scripts/bundle.ts has the reason.
  if (process.argv[2] === "agent") return [...flags, path.join(app, "main.js")];
  return [...flags, "--unstable-lazy-dynamic-imports", path.join(app, "main.js")];
}

const deno = findDeno();
// The header in scripts/self_extracting.ts has the reason.
if (process.argv[2] === "agent") process.env.MALLOC_ARENA_MAX = "1";
const child = spawn(deno, [...programArguments(deno), ...process.argv.slice(2)], {
  stdio: "inherit",
  env: { ...process.env, DENO_NO_UPDATE_CHECK: "1" },
});
child.on("error", (error) => {
  checkMachine();
  fail(`cannot start ${deno}: ${error.message}`);
});
for (const signal of FORWARDED) {
  // A terminal sends its signals to the child process as well.
  const twice = process.stdin.isTTY && (signal === "SIGINT" || signal === "SIGQUIT");
  process.on(signal, () => twice || child.kill(signal));
}
child.on("exit", (code, signal) => {
  if (!signal) process.exit(code);
  if (signal === "SIGSEGV") checkMachine();
  for (const name of FORWARDED) process.removeAllListeners(name);
  process.kill(process.pid, signal);
});
