import { FleetError } from "../../base/errors.ts";
import { machineFamily, missingOf } from "../../base/installed.ts";
import { type Program, programsOf, withPackage } from "../../base/programs.ts";

/** The programs without which a lab or its agents cannot run. */
const REQUIRED = programsOf("lab", "agent").filter(({ optional }) => !optional);

/**
 * Checks that this process runs as root, which owns a lab's folders, namespaces and sockets.
 * @throws FleetError forbidden
 */
export function requireRoot(uid = Deno.uid()): void {
  if (uid === 0) return;
  throw new FleetError(
    "forbidden",
    "a lab belongs to root, and so do its sockets: type sudo -s, then this and what follows it",
  );
}

/** @throws FleetError forbidden if not root; unavailable, listing missing programs and packages */
export function requireTools(missing: readonly Program[] = missingOf(REQUIRED)): void {
  requireRoot();
  if (missing.length === 0) return;
  const family = machineFamily();
  const named = missing.map((program) => withPackage(program, family)).join(", ");
  throw new FleetError("unavailable", `a lab needs ${named}; install it first`);
}
