/**
 * The table of programs (src/base/programs.ts) contains every program that fleet's code and scripts
 * start.
 */
import assert from "node:assert/strict";
import { type Family, PROGRAMS, programsOf } from "@/src/base/programs.ts";
import { shellCommands } from "./shell_commands.ts";
import { fromRoot, sourceFiles, sourceText } from "./source_files.ts";
import { startedPrograms } from "./started_programs.ts";

const FAMILIES: readonly Family[] = ["debian", "fedora", "suse", "arch", "alpine"];

/**
 * Programs that need no installation, because Debian's minimal variant or BusyBox contains them.
 */
const EVERYWHERE = new Set(
  ("awk base64 basename cat chmod chown chroot cksum cp cut date dd dirname du env find getconf getent grep head hostname id install ln " +
    "ls md5sum mkdir mkfifo mktemp mount mv paste readlink rm rmdir sed seq setpriv sha256sum sleep sort stat sync " +
    "tail tee timeout touch tr true umount uname wc xargs addgroup delgroup groupadd groupdel useradd test")
    .split(" "),
);
/** Programs that only some distributions have. Their callers check the distribution first. */
const OF_ITS_KIND = new Set(
  "apk apt-cache apt-get dpkg dpkg-deb pacman zypper rc-service rc-update systemctl systemd-run"
    .split(" "),
);
/**
 * Programs that need not be installed, because the code that runs them first checks that they
 * exist.
 */
const LOOKED_FOR = new Set("wget node npm npx pristine.sh ip6tables micromamba".split(" "));
/**
 * This name looks like a program, but is a shell function. Both install.sh and the shell header of
 * the self-extracting executable use it.
 */
const SHARED = "machine_trouble";

/**
 * Calls that start a program whose name is only known at run time. Each entry is a file and the
 * expression that yields the name. If an entry has no comment, its expression is the path of fleet
 * or Deno, or a parameter of a helper function. In the last case, the test checks the helper's
 * callers instead.
 */
const BY_NAME = new Map([
  ["scripts/compile.ts", "Deno.execPath()"],
  ["scripts/demo.ts", "BINARY"],
  ["scripts/without_repos.ts", "Deno.execPath()"],
  ["scripts/run.ts", "command!"],
  ["src/adapters/docker/task_files.ts", "command"],
  // The user's own DNS program.
  ["src/features/domains/adapters/acme/dns_hook.ts", "program"],
  // The `docker` client. The program's name is passed in from `src/features/repos/wiring/repo_build.ts`.
  ["src/features/repos/adapters/builds.ts", "command"],
  // The credential helper from the user's Docker settings or from the cluster's login.
  ["src/adapters/host/run_helper.ts", "command"],
  // Coreutils, or rsync in their place.
  ["src/features/volumes/disks/adapters/coreutils.ts", "program"],
  ["src/features/volumes/disks/adapters/copy_at_rest.ts", "program!"],
  // fleet itself.
  ["src/adapters/reader/reader_process.ts", "command"],
  ["src/features/volumes/patch/adapters/agent/helper_process.ts", "own.command"],
  ["src/features/images/adapters/classic_store.ts", "own.command"],
  ["src/adapters/host/progress.ts", "this.#program"],
  ["src/adapters/lab_hosts/host.ts", "command!"],
  ["src/adapters/lab_hosts/process.ts", "command!"],
  ["src/adapters/network/run_tool.ts", "command"],
  ["src/adapters/upgrade/swap.ts", "path"],
  // The `docker` client. The program's name is passed in from `src/features/stacks/build/client/docker_build.ts`.
  ["src/wiring/cli_environment.ts", "command"],
]);

const known = (name: string) =>
  PROGRAMS.some((program) => program.name === name) || EVERYWHERE.has(name) ||
  OF_ITS_KIND.has(name) || LOOKED_FOR.has(name) || name === SHARED;

Deno.test("the table has every program that the code starts", async () => {
  const lacking: string[] = [];
  const seen = new Set<string>();
  const look = (file: string, names: Iterable<string>) => {
    for (const name of names) {
      seen.add(name);
      const found = name.startsWith("?") ? BY_NAME.get(file) === name.slice(1) : known(name);
      if (!found) lacking.push(`${file}: ${name}`);
    }
  };
  for (const file of await sourceFiles(["src", "cli", "scripts", "client"])) {
    if (!file.endsWith("_test.ts")) look(file, startedPrograms(file, sourceText(file)));
  }
  for (const file of ["install.sh", ".ci/run", ".ci/release_steps", "scripts/pristine.sh"]) {
    look(file, shellCommands(sourceText(file)));
  }
  assert.deepEqual(lacking, []);
  // If the search found no programs, the test would pass without checking anything.
  for (const name of ["ip", "nft", "ipvsadm", "ssh", "mount"]) assert(seen.has(name), name);
});

Deno.test("the table has every program that the tests start on the machine itself", async () => {
  const lacking: string[] = [];
  for (const file of await sourceFiles(["tests", "src"])) {
    if (!/^tests|test/.test(file)) continue;
    for (const name of startedPrograms(file, sourceText(file), { scripts: false })) {
      if (!name.startsWith("?") && !known(name)) lacking.push(`${file}: ${name}`);
    }
  }
  assert.deepEqual(lacking, []);
});

Deno.test("deno task test installs every program that a unit test needs", async () => {
  const installed = programsOf("agent", "lab", "unit tests").map(({ name }) => name);
  const needs = new Set<string>();
  for (const file of await sourceFiles(["src", "cli", "scripts", "client", "ui", "tests"])) {
    for (const [, list] of sourceText(file).matchAll(/^(?:const .* = )?needing\(([^)]*)\)/gm)) {
      for (const [, need] of list!.matchAll(/"(.+?)"/g)) needs.add(need!);
    }
  }
  const lacking = needs.difference(new Set([...installed, ...OF_ITS_KIND]));
  // Debian has no micromamba, and only tests of the release tier need it.
  assert.deepEqual([...lacking].sort(), ["micromamba", "mount rights", "root"]);
});

Deno.test("programs are found wherever a source file names them", () => {
  const found = startedPrograms(
    "example.ts",
    `
    const added = ["one", "-a"];
    runTool(added, signal);
    new Deno.Command("/usr/bin/two", {});
    capture([...inside, "three"]);
    const inside = ["nsenter", "-n"];
    must(["sh", "-c", "five | six; $(seven x) && case $a in b) eight ;; esac"]);
    const SCRIPT = \`set -e\\nnine \${x} # ten\\n\`;
    new Deno.Command(eleven);
    `,
  );
  assert.deepEqual(
    [...found].sort(),
    ["?eleven", "eight", "five", "nine", "nsenter", "one", "seven", "six", "three", "two"],
  );
});

Deno.test("install.sh installs what the agent starts; REWRITE=1 writes its list", async () => {
  const rows = programsOf("agent").map(({ name, packages }) =>
    [name, ...FAMILIES.map((family) => packages[family]![0])].join(" ")
  );
  const text = sourceText("install.sh");
  const list = /^PROGRAMS='([^']*)'$/m;
  if (Deno.env.get("REWRITE")) {
    const written = text.replace(list, `PROGRAMS='${rows.join("\n")}'`);
    await Deno.writeTextFile(fromRoot("install.sh"), written);
  } else assert.deepEqual(list.exec(text)?.[1]?.split("\n"), rows);
});
