/**
 * Installs the programs that labs and tests need. The script can install them only as root and only
 * on Debian. In any other case, it lists the missing programs and exits. If no program is missing,
 * the script only searches the PATH and the system folders, and changes nothing.
 *
 *     deno run -A scripts/setup.ts [--vm]
 */
import { machineFamily, missingOf } from "@/src/base/installed.ts";
import { type Program, programsOf, type ProgramUser, withPackage } from "@/src/base/programs.ts";

const APT_TIMEOUT_MS = 10 * 60_000;

/**
 * Installs the programs that labs and their agents need. `more` adds further groups of programs,
 * such as `tests`.
 * @throws Error that names what is missing and how to get it
 */
export async function setup(...more: readonly ProgramUser[]): Promise<void> {
  const needed = programsOf("agent", "lab", ...more);
  const open = missingOf(needed);
  if (open.length === 0) return;
  if (Deno.uid() !== 0) {
    throw new Error(`missing: ${describe(open)}: install it, or run this as root`);
  }
  if (machineFamily() !== "debian") {
    throw new Error(`missing: ${describe(open)}: install it; this script knows only Debian's apt`);
  }
  console.log(`installing ${describe(open)}`);
  await apt("update", "-qq");
  await withoutStarting(async () =>
    await apt("install", "-y", "-qq", "--no-install-recommends", ...await known(open))
  );
  const still = missingOf(needed);
  if (still.length > 0) throw new Error(`still missing after apt: ${describe(still)}`);
}

const describe = (programs: readonly Program[]) =>
  programs.map((program) => withPackage(program, machineFamily())).join(", ");

/** Returns the packages for `programs` that are available in this Debian release. */
async function known(programs: readonly Program[]): Promise<string[]> {
  const wanted = [...new Set(programs.flatMap(({ packages }) => packages.debian ?? []))];
  const { stdout } = await new Deno.Command("apt-cache", {
    args: ["--no-all-versions", "show", ...wanted],
    stdin: "null",
    stderr: "null",
  }).output();
  const there = new Set(
    [...new TextDecoder().decode(stdout).matchAll(/^Package: (.+)$/gm)].map((match) => match[1]!),
  );
  return wanted.filter((name) => there.has(name));
}

/**
 * Debian runs this script before a package starts its daemon (invoke-rc.d(8)). Exit code 101
 * forbids the start.
 */
const POLICY = "/usr/sbin/policy-rc.d";

/** Installs packages without starting their daemons: the tests start the daemons that they need. */
async function withoutStarting(install: () => Promise<void>): Promise<void> {
  let ours = false;
  try {
    await Deno.writeTextFile(POLICY, "#!/bin/sh\nexit 101\n", { createNew: true, mode: 0o755 });
    ours = true;
  } catch { /* The machine has its own policy. */ }
  try {
    await install();
  } finally {
    if (ours) await Deno.remove(POLICY);
  }
}

async function apt(...args: string[]): Promise<void> {
  const { success, stdout, stderr } = await new Deno.Command("apt-get", {
    args,
    env: { DEBIAN_FRONTEND: "noninteractive" },
    stdin: "null",
    stdout: "piped",
    stderr: "piped",
    signal: AbortSignal.timeout(APT_TIMEOUT_MS),
  }).output();
  if (success) return;
  const said = new TextDecoder().decode(stderr).trim() || new TextDecoder().decode(stdout).trim();
  throw new Error(`apt-get ${args.join(" ")} failed: ${said.split("\n").slice(-5).join("\n")}`);
}

if (import.meta.main) {
  try {
    await setup("tests", ...(Deno.args.includes("--vm") ? ["machines"] as const : []));
  } catch (error) {
    console.error(error instanceof Error ? error.message : error);
    Deno.exit(1);
  }
}
