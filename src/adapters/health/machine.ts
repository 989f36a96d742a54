import { networkInterfaces } from "node:os";
import { existsSync, readdirSync, statfsSync } from "node:fs";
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

/**
 * For each kernel feature that networks and images need, reports whether the kernel has it now.
 * @param root the folder that has `proc` and `sys`, for tests
 */
export function kernelFeatures(root = ""): Readonly<Record<string, boolean>> {
  return {
    ipForwarding: textOrEmpty(`${root}/proc/sys/net/ipv4/ip_forward`).trim() === "1",
    ipvs: existsSync(`${root}/proc/net/ip_vs`),
    overlayfs: /\boverlay\b/.test(textOrEmpty(`${root}/proc/filesystems`)),
    bridge: hasBridges(root),
  };
}

/** A kernel with built-in bridges can lack the module's folder, so a bridge counts as proof too. */
function hasBridges(root: string): boolean {
  if (existsSync(`${root}/sys/module/bridge`) || existsSync(`${root}/proc/sys/net/bridge`)) {
    return true;
  }
  const devices = `${root}/sys/class/net`;
  return existsSync(devices) &&
    readdirSync(devices).some((name) => existsSync(`${devices}/${name}/bridge`));
}

/** The version as `uname -r` prints it. */
export function kernelVersion(): string {
  return textOrEmpty("/proc/sys/kernel/osrelease").trim();
}
