import { dirname } from "node:path";
import { FleetError, withCause } from "../../base/errors.ts";
import { quoted } from "../../base/shell_words.ts";
import { FORMAT } from "../../model/upgrade/format.ts";
import { formatIn, type Levels } from "../../model/upgrade/levels.ts";

/** Number of failed starts of a new executable before the old one is restored. */
export const TRIAL_STARTS = 3;
/** Only the release before this one can read a node's files, and run its tasks. */
const OLDEST_FORMAT = FORMAT - 1;

/** Paths of the files that an upgrade keeps next to the executable. */
export const placesOf = (executable: string) => ({
  previous: `${executable}.previous`,
  /**
   * Exists while a new executable is on trial and can still be rolled back. Contains the new
   * version and the number of starts so far, separated by a space.
   */
  trial: `${executable}.trial`,
  /** After a rollback, the `trial` file is renamed to this path, replacing any earlier record. */
  rolledBack: `${executable}.rolled-back`,
});

export const guardPath = (dataDir: string): string => `${dataDir}/upgrade-guard.sh`;

/**
 * A shell script that runs before each start of the agent. It counts the starts while a new
 * executable is on trial. After {@link TRIAL_STARTS} starts, it restores the previous executable.
 * The script is not part of the executable, because it must work even if the new executable does
 * not start.
 */
function guardScript(executable: string): string {
  const { previous, trial, rolledBack } = placesOf(executable);
  return `#!/bin/sh
# Written by fleet: goes back to the previous executable when a new one does not come up.
bin=${quoted(executable)} previous=${quoted(previous)} trial=${quoted(trial)}
[ -f "$trial" ] && [ -x "$previous" ] || exit 0
read -r version starts <"$trial" || starts=0
case $starts in '' | *[!0-9]*) starts=0 ;; esac
if [ "$starts" -ge ${TRIAL_STARTS} ]; then
  mv -f "$previous" "$bin" && mv -f "$trial" ${quoted(rolledBack)}
  echo "fleet $version did not come up in ${TRIAL_STARTS} starts: the previous executable is back" >&2
else
  printf '%s %s\\n' "$version" $((starts + 1)) >"$trial.new" && mv -f "$trial.new" "$trial"
fi
exit 0
`;
}

const STAGED = ".fleet-new-";

/**
 * Writes a new executable next to the old one and resolves to its path. Files left over from an
 * interrupted upgrade are removed first; nothing else would remove them.
 */
export async function stage(executable: string, bytes: Uint8Array): Promise<string> {
  const dir = dirname(executable);
  for await (const { name } of Deno.readDir(dir)) {
    if (name.startsWith(STAGED)) await Deno.remove(`${dir}/${name}`).catch(() => {});
  }
  const path = await Deno.makeTempFile({ dir, prefix: STAGED });
  using file = await Deno.open(path, { write: true, truncate: true });
  for (let done = 0; done < bytes.length;) done += await file.write(bytes.subarray(done));
  await file.sync();
  await Deno.chmod(path, 0o755);
  return path;
}

/**
 * Runs an executable with `--version`, and returns the version that it prints.
 * @throws FleetError invalid if it does not run on this machine or prints no version
 */
export async function versionOf(path: string): Promise<string> {
  const version = /^fleet version ([0-9A-Za-z.+-]+)/.exec(await outputOf(path, "--version"))?.[1];
  if (version) return version;
  throw new FleetError("invalid", "the new executable does not print its version");
}

/** The output of an executable; empty if it fails. @throws FleetError invalid if it does not run */
async function outputOf(path: string, argument: string): Promise<string> {
  // If the file cannot be started, `Deno.Command` throws at once, before it returns a promise.
  const output = await Promise.try(() =>
    new Deno.Command(path, { args: [argument], stdin: "null" }).output()
  )
    .catch((error: unknown) => {
      throw new FleetError("invalid", withCause("the new executable does not run here", error));
    });
  return output.success ? new TextDecoder().decode(output.stdout) : "";
}

/**
 * Replaces the executable with the staged file, and begins the trial period in which the upgrade
 * can be rolled back.
 */
export async function swap(
  executable: string,
  staged: string,
  version: string,
  dataDir: string,
): Promise<void> {
  const { previous, trial, rolledBack } = placesOf(executable);
  await Deno.writeTextFile(guardPath(dataDir), guardScript(executable), { mode: 0o700 });
  // After a power cut, an empty guard would never bring the old executable back.
  using guard = await Deno.open(guardPath(dataDir));
  await guard.sync();
  await Deno.remove(rolledBack).catch(() => {});
  await Deno.remove(previous).catch(() => {});
  await Deno.link(executable, previous);
  await Deno.writeTextFile(trial, `${version} 0\n`);
  await Deno.rename(staged, executable);
}

/** What a node stores of a cluster. */
export interface Membership {
  /** The format of its copy of the store; undefined on a worker. */
  readonly storeFormat?: number;
}

/** @throws FleetError invalid if the older executable at `path` could not read the node's data */
export async function checkGoingBack(
  path: string,
  to: string,
  { storeFormat = 0 }: Membership,
): Promise<void> {
  const said = await outputOf(path, "__levels");
  const format = formatIn(said.startsWith("{") ? JSON.parse(said) as Levels : undefined);
  if (format >= Math.max(OLDEST_FORMAT, storeFormat)) return;
  const reason = format < OLDEST_FORMAT
    ? "this node's files: leave the cluster first"
    : "the cluster's data: demote the node first";
  throw new FleetError(
    "invalid",
    `fleet ${to} is too old for ${reason}, or restore a backup of that version on a new installation`,
  );
}
