/** Reads the host's ends of containers' cables from sysfs, which is far quicker than `ip link`. */
import { textOrEmpty } from "../host/maybe_file.ts";

export const DEVICES = "/sys/class/net";

export interface Veth {
  readonly device: string;
  /** Absent if the device is on no bridge, or has gone meanwhile. */
  readonly bridge?: string;
}

export const vethNames = (root: string): string[] =>
  [...Deno.readDirSync(root)].map(({ name }) => name).filter((name) => /^veth[\w.-]*$/.test(name))
    .sort();

export function veths(root: string): Veth[] {
  return vethNames(root).map((device) => {
    try {
      return { device, bridge: Deno.readLinkSync(`${root}/${device}/master`).split("/").at(-1)! };
    } catch {
      return { device };
    }
  });
}

/** Empty if the device is gone. */
export const attributeOf = (root: string, device: string, name: string): string =>
  textOrEmpty(`${root}/${device}/${name}`).trim();
