import { existsSync } from "node:fs";
import { fromRoot } from "@/scripts/run.ts";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";

export const MARIADB_IMAGE = "mariadb:debian";
const ARCHIVE = "dist/cache/mariadb-1.tar";
const BUILD_MS = 300_000;

/**
 * A script that writes an image archive with Debian's MariaDB and busybox. It unpacks the packages,
 * with the dependencies that this machine lacks, and installs nothing.
 */
const SCRIPT = `set -e
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
pkg=$work/pkg root=$work/root
mkdir -p "$work/debs/partial" "$root/bin" "$root/usr/bin" "$root/usr/sbin" "$root/usr/share"
mkdir -m 1777 "$root/tmp" "$root/data"
fetch() {
  apt-get install -y -qq --reinstall --download-only --no-install-recommends \\
    -o Dir::Cache::archives="$work/debs" -o APT::Sandbox::User=root \\
    mariadb-server-core mariadb-client-core
}
fetch >/dev/null 2>&1 || { apt-get update -qq && fetch; }
# The C library comes from this machine, like the loader that belongs to it.
rm -f "$work"/debs/libc6_*.deb
for deb in "$work"/debs/*.deb; do dpkg-deb -x "$deb" "$pkg"; done
export LD_LIBRARY_PATH=$(find "$pkg" -name '*.so*' -printf '%h\\n' | sort -u | paste -sd:)
for program in sbin/mariadbd bin/mariadb bin/my_print_defaults; do
  cp -L "$pkg/usr/$program" "$root/usr/$program"
  ldd "$pkg/usr/$program" | grep 'not found' >&2 && exit 1
  for library in $(ldd "$pkg/usr/$program" | grep -o '/[^ ]*'); do
    install -D "$library" "$root\${library#"$pkg"}"
  done
done
cp -L "$pkg/usr/bin/mariadb-install-db" "$root/usr/bin"
for folder in mysql mariadb; do
  if [ -d "$pkg/usr/share/$folder" ]; then cp -rL "$pkg/usr/share/$folder" "$root/usr/share"; fi
done
cp "$(command -v busybox)" "$root/bin/busybox"
for name in $(busybox --list); do [ -e "$root/bin/$name" ] || ln -s busybox "$root/bin/$name"; done
# Two tests can make the archive at the same time.
tar -C "$root" -cf "$1.$$" .
mv "$1.$$" "$1"`;

/** Loads the MariaDB image on a host. The image archive is kept for later runs. */
export async function loadMariadbImage(host: LabHost): Promise<void> {
  const file = fromRoot(ARCHIVE);
  await Deno.mkdir(fromRoot("dist/cache"), { recursive: true });
  if (!existsSync(file)) await must(["sh", "-c", SCRIPT, "sh", file], { timeoutMs: BUILD_MS });
  const { code, stderr } = await host.docker(["import", file, MARIADB_IMAGE]);
  if (code !== 0) throw new Error(`docker import on ${host.name}: ${stderr}`);
}
