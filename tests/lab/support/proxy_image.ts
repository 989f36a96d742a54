import { must } from "@/src/adapters/lab_hosts/process.ts";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { proxySpec } from "@/src/features/domains/core/domains.ts";

/** Writes an image archive that contains this machine's HAProxy and its libraries. */
const SCRIPT = `set -e
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
program=$(command -v haproxy)
mkdir -p "$root/usr/sbin" "$root/etc" "$root/tmp" "$root/run"
cp -L "$program" "$root/usr/sbin/haproxy"
for library in $(ldd "$program" | grep -o '/[^ ]*'); do
  mkdir -p "$root$(dirname "$library")"
  cp -L "$library" "$root$library"
done
tar -C "$root" -cf "$1" .`;

/** Writes the proxy's files into an archive for `docker import`, and returns the image's name. */
export async function writeProxyImage(file: string): Promise<string> {
  await must(["sh", "-c", SCRIPT, "sh", file]);
  return proxySpec("").TaskTemplate!.ContainerSpec!.Image!;
}

/** Loads HAProxy on the hosts, under the name of the proxy image that fleet uses. */
export async function loadProxyImage(hosts: readonly LabHost[]): Promise<void> {
  const file = await Deno.makeTempFile({ suffix: ".tar" });
  try {
    const image = await writeProxyImage(file);
    await Promise.all(hosts.map(async (host) => {
      const { code, stderr } = await host.docker(["import", file, image]);
      if (code !== 0) throw new Error(`docker import on ${host.name}: ${stderr}`);
    }));
  } finally {
    await Deno.remove(file);
  }
}
