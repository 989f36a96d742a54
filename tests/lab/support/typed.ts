import { BINARY } from "./fleet_lab.ts";

/**
 * Writes a `fleet` wrapper script into `folder`, which the caller prepends to PATH. The wrapper
 * runs the compiled executable with `name` as the default lab, so that tests can run lines of the
 * guide unchanged.
 */
export async function writeFleetOfLab(folder: string, name: string): Promise<void> {
  await Deno.mkdir(folder, { recursive: true });
  const script = `#!/bin/sh
if [ "$1" = lab ]; then verb=$2; shift 2; set -- lab "$verb" --name ${name} "$@"; fi
exec "${BINARY}" "$@"
`;
  await Deno.writeTextFile(`${folder}/fleet`, script, { mode: 0o755 });
}
