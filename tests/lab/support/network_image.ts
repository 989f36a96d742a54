import { must } from "@/src/adapters/lab_hosts/process.ts";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";

export const NETWORK_IMAGE = "nettools:1";
/**
 * Programs that resolve names through the C library, as most applications do. The image takes its
 * other programs from busybox.
 */
const PROGRAMS = ["curl", "getent", "perl"];
/** Libraries that the C library loads at run time, which is why `ldd` does not list them. */
const NAME_SERVICES = ["libnss_dns.so.2", "libnss_files.so.2", "libresolv.so.2"];

const script = (programs: readonly string[]) =>
  `set -e
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
mkdir -p "$root/bin" "$root/etc" "$root/tmp" "$root/www"
cp "$(command -v busybox)" "$root/bin/busybox"
for name in sh true cut sort sleep cat httpd nc nslookup ping ip dd md5sum hostname wget env tail seq; do ln -s busybox "$root/bin/$name"; done
copy() { mkdir -p "$root$(dirname "$1")"; cp -L "$1" "$root$1"; }
for program in ${programs.join(" ")}; do
  path=$(command -v $program)
  cp -L "$path" "$root/bin/$program"
  for library in $(ldd "$path" | grep -o '/[^ ]*'); do copy "$library"; done
done
libc=$(ldd "$(command -v getent)" | grep -o '/[^ ]*libc.so.6')
for name in ${NAME_SERVICES.join(" ")}; do
  if [ -e "$(dirname "$libc")/$name" ]; then copy "$(dirname "$libc")/$name"; fi
done
echo 'hosts: files dns' >"$root/etc/nsswitch.conf"
tar -C "$root" -cf "$1" .`;

/** Writes the files of {@link NETWORK_IMAGE} into an archive for `docker import`. */
export async function writeNetworkImage(file: string, more: readonly string[] = []): Promise<void> {
  await must(["sh", "-c", script([...PROGRAMS, ...more]), "sh", file]);
}

/**
 * Loads a test image onto the hosts. The image contains an HTTP server and network clients, plus
 * the programs named in `more`, which are copied from this machine.
 */
export async function loadNetworkImage(
  hosts: readonly LabHost[],
  more: readonly string[] = [],
): Promise<void> {
  const file = await Deno.makeTempFile({ suffix: ".tar" });
  try {
    await writeNetworkImage(file, more);
    await Promise.all(hosts.map(async (host) => {
      const { code, stderr } = await host.docker([
        ...["import", "--change", 'CMD ["sleep","100000"]', file, NETWORK_IMAGE],
      ]);
      if (code !== 0) throw new Error(`docker import on ${host.name}: ${stderr}`);
    }));
  } finally {
    await Deno.remove(file);
  }
}
