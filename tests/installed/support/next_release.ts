import { COMMAND_FLAGS, RUN_FLAGS } from "@/scripts/bundle.ts";
import { fromRoot } from "@/scripts/run.ts";
import { packSelfExtracting } from "@/scripts/self_extracting.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";

const UNPACK_TIMEOUT_MS = 120_000;

/** Unpacks the bundle of the executable `$1` to `$2`/app, and fills in the version `$3`. */
const UNPACK = `set -e
FLEET_CACHE_DIR=$2 "$1" --version
cd "$2"
mv app-* app
rm -r app/.complete app/.deno
grep -rl __FLEET_VERSION__ app | xargs sed -i "s/__FLEET_VERSION__/$3/g"`;

/**
 * Copies an executable that was built without a version of its own, and makes the copy report
 * `version`. That is several times faster than a second build.
 */
export async function repackAs(version: string, executable: string, output: string): Promise<void> {
  const folder = `${output}.unpacked`;
  await must(["sh", "-c", UNPACK, "sh", executable, folder, version], {
    timeoutMs: UNPACK_TIMEOUT_MS,
  });
  await packSelfExtracting({
    deno: Deno.execPath(),
    arch: Deno.build.arch,
    app: `${folder}/app`,
    flags: RUN_FLAGS,
    commandFlags: COMMAND_FLAGS,
    output,
    cache: fromRoot("dist/cache"),
  });
  await Deno.remove(folder, { recursive: true });
}
