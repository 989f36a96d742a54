import { createHash } from "node:crypto";
import { fromRoot, run } from "./run.ts";

export interface Package {
  /** The path of the Deno executable. */
  readonly deno: string;
  /** The folder with the bundle; the entry is `main.js`. */
  readonly app: string;
  /** The architecture of `deno`. */
  readonly arch: string;
  /** Flags for running the entry with `deno`. */
  readonly flags: readonly string[];
  /** Further flags for every command except `fleet agent`. */
  readonly commandFlags?: readonly string[];
  readonly output: string;
  /** The folder that caches the compressed Deno executable between builds. */
  readonly cache: string;
}

/**
 * Limits for the cache that the executable unpacks into. Each build uses two folders there, one for
 * the bundle and one for Deno. The newest `2 * KEPT_BUILDS` folders are always kept. Older folders
 * are removed `KEPT_DAYS` days after their last change.
 */
const KEPT_BUILDS = 5;
const KEPT_DAYS = 14;
const HASH_CHARACTERS = 16;

/**
 * Writes one executable that consists of a shell header, the bundle and Deno. The first run unpacks
 * the bundle and Deno into a cache. After that, the header needs only a few file tests and an exec
 * to start a short command, and spawns no other process.
 *
 * The bundle and Deno are cached in separate folders, named by content hash. A new build of fleet
 * therefore unpacks only the bundle: 2 MB instead of 90.
 */
export async function packSelfExtracting(options: Package): Promise<void> {
  await Deno.mkdir(options.cache, { recursive: true });
  const work = await Deno.makeTempDir({ dir: options.cache, prefix: "pack-" });
  try {
    const app = `${work}/app.tgz`;
    await shell('tar -C "$1" --sort=name --mtime=@0 --owner=0 --group=0 -c . | gzip -1n >"$2"', [
      options.app,
      app,
    ]);
    const { file: deno, hash: denoHash } = await compressedDeno(options);
    const [appSize, denoSize] = [(await Deno.stat(app)).size, (await Deno.stat(deno)).size];
    const appHash = shortHash(await Deno.readFile(app));
    const header = headerText({
      appHash,
      denoHash,
      appSize,
      denoSize,
      flags: options.flags,
      commandFlags: options.commandFlags ?? [],
      arch: options.arch,
      machineCheck: await machineCheck(),
    });
    const whole = `${work}/whole`;
    await Deno.writeTextFile(whole, header);
    await shell('cat "$2" "$3" >>"$1"', [whole, app, deno]);
    await Deno.chmod(whole, 0o755);
    await Deno.rename(whole, options.output);
  } finally {
    await Deno.remove(work, { recursive: true });
  }
}

/**
 * Compresses Deno. The result stays in `cache`, because compressing takes most of a build's time.
 */
async function compressedDeno({ deno, cache }: Package): Promise<{ file: string; hash: string }> {
  const { size, mtime } = await Deno.stat(deno);
  const key = shortHash(new TextEncoder().encode(`${deno} ${size} ${mtime?.getTime()}`));
  const file = `${cache}/deno-${key}.gz`;
  const hashFile = `${file}.hash`;
  const known = await Deno.readTextFile(hashFile).catch(() => undefined);
  if (known && await Deno.stat(file).then(() => true, () => false)) return { file, hash: known };
  const part = await Deno.makeTempFile({ dir: cache, prefix: "deno-" });
  await shell('gzip -1nc "$1" >"$2"', [deno, part]);
  const hash = shortHash(await Deno.readFile(deno));
  await Deno.rename(part, file);
  await Deno.writeTextFile(hashFile, hash);
  return { file, hash };
}

interface Header {
  readonly arch: string;
  /** Shell functions from install.sh that report why a machine cannot run fleet. */
  readonly machineCheck: string;
  readonly appHash: string;
  readonly denoHash: string;
  readonly appSize: number;
  readonly denoSize: number;
  readonly flags: readonly string[];
  readonly commandFlags: readonly string[];
}

/** The header contains its own length, so it is generated twice. */
function headerText(parts: Header): string {
  const length = new TextEncoder().encode(makeHeader(parts, 0)).length;
  return makeHeader(parts, length);
}

/**
 * Generates the executable's shell header.
 * - The header only runs programs from cache folders that are complete and owned by the user.
 * - It unpacks into a temporary folder, and renames the folder when done. mktemp chooses the
 *   temporary name: a process id is not unique when several pid namespaces share a cache.
 * - It repairs a damaged folder file by file, because other processes may be running from it.
 */
function makeHeader(parts: Header, length: number): string {
  const { appHash, denoHash, appSize, denoSize, flags, commandFlags, arch, machineCheck } = parts;
  // The Rust coreutils read a number with leading zeros as octal.
  const number = (value: number) => String(value).padStart(9);
  return `#!/bin/sh
# fleet with its runtime in one file. The first run unpacks both into a cache folder: FLEET_CACHE_DIR,
# /var/cache/fleet for root, otherwise ~/.cache/fleet.
case $0 in /*) self=$0 ;; *) self=$PWD/$0 ;; esac
if [ -n "\${FLEET_CACHE_DIR-}" ]; then base=$FLEET_CACHE_DIR
elif [ -w /var/cache ]; then base=/var/cache/fleet
else base=\${XDG_CACHE_HOME:-\${HOME-}/.cache}/fleet; fi
case $base in /*) ;; *) base=$PWD/$base ;; esac
# The runtime does not start in a folder that was deleted.
[ . -ef "$PWD" ] || cd /
app=$base/app-${appHash}
deno=$base/deno-${denoHash}
fail() { echo "fleet: $*" >&2; exit 1; }
${machineCheck}
check_machine() {
  trouble=$(machine_trouble)
  [ -z "$trouble" ] || { echo "error: $trouble" >&2; exit 1; }
  case $(uname -m) in
    ${arch === "aarch64" ? "aarch64 | arm64" : "x86_64 | amd64"}) ;;
    *) fail "this file is fleet for ${arch}, and this machine is $(uname -m): take the release's other file" ;;
  esac
}
# whole FOLDER: whether no file is missing, empty or newer than .complete.
whole() {
  [ -s "$1/.complete" ] && ! [ "$1" -nt "$1/.complete" ] || return 1
  [ "$1" != "$deno" ] || [ -x "$1/deno" ] || return 1
  for file in "$1"/* "$1"/ui/*; do
    # The shell keeps a pattern that matches no file.
    case $file in *'/*') continue ;; esac
    [ -s "$file" ] || [ -d "$file" ] || return 1
    ! [ "$file" -nt "$1/.complete" ] || return 1
  done
}
checksum() { (LC_ALL=C; cd "$1" && cksum -- * ui/* 2>/dev/null | cksum); }
unpack() { # FOLDER FIRST_BYTE LENGTH COMMAND...
  folder=$1 first=$2 bytes=$3; shift 3
  mask=$(umask)
  umask 022
  mkdir -p "$base" 2>/dev/null || fail "cannot write to $base: set FLEET_CACHE_DIR to a folder with 200 MB free"
  part=$(mktemp -d "$base/.unpack-XXXXXX") || fail "cannot write to $base: set FLEET_CACHE_DIR"
  trap 'rm -rf "$part"' EXIT
  trap 'exit 130' HUP INT TERM
  chmod 755 "$part"
  echo '#!/bin/sh' >"$part/.try" && chmod 755 "$part/.try"
  "$part/.try" 2>/dev/null ||
    fail "programs may not run in $base (mounted with noexec?): set FLEET_CACHE_DIR to a folder where they may"
  rm "$part/.try"
  tail -c +"$first" "$self" | head -c "$bytes" | (cd "$part" && "$@") && checksum "$part" >"$part/.complete" ||
    fail "cannot unpack into $base: is the disk full, or $self damaged?"
  mv -T "$part" "$folder" 2>/dev/null || whole "$folder" || repair ||
    { rm -rf "$folder" && mv -T "$part" "$folder"; } || fail "cannot replace $folder"
  # Some file systems change the time of a renamed folder.
  touch "$folder/.complete"
  rm -rf "$part"
  trap - EXIT HUP INT TERM
  # Remove unfinished folders of interrupted runs, and old builds.
  find "$base" -maxdepth 1 -name '.unpack-*' -mmin +60 -exec rm -rf {} + 2>/dev/null
  ls -1td "$base"/app-* "$base"/deno-* 2>/dev/null | tail -n +$((${KEPT_BUILDS} * 2 + 1)) |
    while read -r old; do
      [ "$old" = "$app" ] || [ "$old" = "$deno" ] ||
        find "$old" -maxdepth 0 -mtime +${KEPT_DAYS} -exec rm -rf {} + 2>/dev/null
    done
  # Restore the caller's umask for the files that fleet writes.
  umask "$mask"
}
repair() {
  if [ -d "$part/ui" ]; then
    mkdir -p "$folder/ui" && mv -f "$part"/ui/* "$folder/ui/" && rmdir "$part/ui" || return 1
  fi 2>/dev/null
  mkdir -p "$folder/.deno" && mv -f "$part"/* "$part/.complete" "$folder/" 2>/dev/null
}
# Files get the current time (tar -m): another first run would remove a folder from 1970 as unfinished. Deno
# keeps its own files in .deno.
unpack_app() { gzip -dc >.tar && tar -xmf .tar && rm .tar && mkdir .deno; }
unpack_deno() { gzip -dc >deno && chmod 755 deno; }
need_app() { unpack "$app" ${number(length + 1)} ${number(appSize)} unpack_app; }
need_deno() { check_machine; unpack "$deno" ${number(length + 1 + appSize)} ${
    number(denoSize)
  } unpack_deno; }
whole "$app" || need_app
whole "$deno" || need_deno
# V8 refuses code that was cached with other flags, so commands and agents each have a cache.
more="${commandFlags.join(" ")}" compiled=.deno/commands
case \${1-} in agent)
  more= compiled=.deno
  # Compare checksums, too: damage on a disk can leave a file's size and time unchanged. Only an agent takes the
  # time for this.
  check_machine
  read -r sum <"$app/.complete"; [ "$sum" = "$(checksum "$app")" ] || { : >"$app/.complete"; need_app; }
  read -r sum <"$deno/.complete"; [ "$sum" = "$(checksum "$deno")" ] || { : >"$deno/.complete"; need_deno; }
  # With one arena, the C library can return all free memory: malloc_trim leaves the ends of other arenas.
  export MALLOC_ARENA_MAX=1
  # Write no core file after a crash: an agent's memory has keys and secrets.
  ulimit -c 0 ;;
esac
[ -O "$base" ] && [ -O "$app" ] && [ -O "$deno" ] ||
  fail "$base belongs to another user: set FLEET_CACHE_DIR to a folder of your own"
export FLEET_EXECUTABLE="$self" DENO_DIR="$app/$compiled" DENO_NO_UPDATE_CHECK=1
exec "$deno/deno" ${flags.join(" ")} $more "$app/main.js" "$@"
exit 126
`;
}

/** Extracts the machine compatibility checks from install.sh, for use in the header. */
async function machineCheck(): Promise<string> {
  const script = await Deno.readTextFile(fromRoot("install.sh"));
  const found = /^# >>> machine\n([^]*?)^# <<< machine$/m.exec(script)?.[1];
  if (!found) throw new Error("install.sh has no part between >>> machine and <<< machine");
  return found.trimEnd();
}

async function shell(script: string, args: readonly string[]): Promise<void> {
  await run(["/bin/sh", "-c", script, "sh", ...args]);
}

function shortHash(bytes: Uint8Array): string {
  return createHash("sha256").update(bytes).digest("hex").slice(0, HASH_CHARACTERS);
}
