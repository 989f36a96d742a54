import { networkInterfaces } from "node:os";
import { existsSync, statfsSync } from "node:fs";
import { textOrEmpty } from "../host/maybe_file.ts";

/** Free and total bytes of the file system that contains `path`. */
export function disk(
  path: string,
): { readonly path: string; readonly free: number; readonly total: number } {
  const { bavail, blocks, bsize } = statfsSync(path);
  return { path, free: bavail * bsize, total: blocks * bsize };
}

/** The name of the interface that has `address`. */
export const cardWith = (address: string): string | undefined =>
  Object.entries(networkInterfaces())
    .find(([, addresses]) => addresses?.some((found) => found.address === address))?.[0];

/** Whether an interface of this machine has `address`. */
export const hasAddress = (address: string): boolean => cardWith(address) !== undefined;

/** The machine's addresses, without those on overlay networks and on containers' cables. */
export function ownAddresses(): string[] {
  return Object.entries(networkInterfaces()).filter(([name]) => !/^fl-\d/.test(name))
    .flatMap(([, addresses = []]) => addresses.map(({ address }) => address))
    .filter((address) => !address.startsWith("fe80:"));
}

/** The MTU of the interface with `address`; 1500 when it is unknown. */
export function mtuOf(address: string): number {
  const card = cardWith(address);
  return card !== undefined && Number(textOrEmpty(`/sys/class/net/${card}/mtu`)) || 1500;
}

/** For each kernel feature that networks and images need, reports whether the kernel has it. */
export function kernelFeatures(): Readonly<Record<string, boolean>> {
  return {
    ipForwarding: textOrEmpty("/proc/sys/net/ipv4/ip_forward").trim() === "1",
    ipvs: existsSync("/proc/net/ip_vs"),
    overlayfs: /\boverlay\b/.test(textOrEmpty("/proc/filesystems")),
    bridge: existsSync("/sys/module/bridge") || existsSync("/proc/sys/net/bridge") ||
      existsSync("/sys/class/net"),
  };
}

/** The version as `uname -r` prints it. */
export function kernelVersion(): string {
  return textOrEmpty("/proc/sys/kernel/osrelease").trim();
}
