/** A small process that thaws cgroups if the agent dies during their freeze. */
import type { FileLease } from "./file_lease.ts";
import { freezerValue } from "./freezer.ts";

/**
 * The arguments are pairs of a value and a file. The input ends only with the agent. A service
 * manager then signals all processes of the service, which must not end this one before its work.
 */
const SCRIPT = `trap '' HUP INT TERM
read -r _
while [ $# -gt 0 ]; do echo "$1" >"$2"; shift 2; done`;

/**
 * Starts the guard, which thaws nothing once it is disposed. It shares the `leases`, so requests
 * that wait for them go on only after the thaw.
 */
export function startThawGuard(
  freezerFiles: readonly string[],
  leases: readonly FileLease[],
): AsyncDisposable {
  const thaws = freezerFiles.flatMap((file) => [freezerValue(file, false), file]);
  const command = new Deno.Command("sh", {
    args: ["-c", SCRIPT, "fleet-thaw-guard", ...thaws],
    stdin: "piped",
    stdout: "null",
    stderr: "null",
    // Signals to the agent's process group must not reach the guard.
    detached: true,
  });
  for (const lease of leases) lease.setInherited(true);
  try {
    const guard = command.spawn();
    return { [Symbol.asyncDispose]: () => dismiss(guard) };
  } finally {
    for (const lease of leases) lease.setInherited(false);
  }
}

async function dismiss(guard: Deno.ChildProcess): Promise<void> {
  try {
    guard.kill("SIGKILL");
  } catch { /* Somebody else has killed it. */ }
  await guard.status;
  await guard.stdin.close().catch(() => {});
}
