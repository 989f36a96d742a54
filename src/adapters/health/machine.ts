import { networkInterfaces } from "node:os";
import { statfsSync } from "node:fs";
import { textOrEmpty } from "../host/maybe_file.ts";

/** Free and total bytes of the file system that contains `path`. */
export function disk(
  path: string,
): { readonly path: string; readonly free: number; readonly total: number } {
  const { bavail, blocks, bsize } = statfsSync(path);
  return { path, free: bavail * bsize, total: blocks * bsize };
}

/** Whether an interface of this machine has `address`. */
export function hasAddress(address: string): boolean {
  return Object.values(networkInterfaces())
    .some((addresses) => addresses?.some((found) => found.address === address));
}

/** The machine's addresses, without those on overlay networks and on containers' cables. */
export function ownAddresses(): string[] {
  return Object.entries(networkInterfaces()).filter(([name]) => !/^fl-\d/.test(name))
    .flatMap(([, addresses = []]) => addresses.map(({ address }) => address))
    .filter((address) => !address.startsWith("fe80:"));
}

/** The MTU of the interface with `address`; 1500 when it is unknown. */
export function mtuOf(address: string): number {
  for (const [name, addresses] of Object.entries(networkInterfaces())) {
    if (!addresses?.some((found) => found.address === address)) continue;
    try {
      return Number(Deno.readTextFileSync(`/sys/class/net/${name}/mtu`)) || 1500;
    } catch {
      return 1500;
    }
  }
  return 1500;
}

/** For each kernel feature that networks and images need, reports whether the kernel has it. */
export function kernelFeatures(): Readonly<Record<string, boolean>> {
  const has = (path: string) => {
    try {
      Deno.statSync(path);
      return true;
    } catch {
      return false;
    }
  };
  return {
    ipForwarding: textOrEmpty("/proc/sys/net/ipv4/ip_forward").trim() === "1",
    ipvs: has("/proc/net/ip_vs"),
    overlayfs: /\boverlay\b/.test(textOrEmpty("/proc/filesystems")),
    bridge: has("/sys/module/bridge") || has("/proc/sys/net/bridge") || has("/sys/class/net"),
  };
}

/** The version as `uname -r` prints it. */
export function kernelVersion(): string {
  return textOrEmpty("/proc/sys/kernel/osrelease").trim();
}
