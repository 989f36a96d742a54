/** Reads the host's ends of containers' cables from sysfs, which is far quicker than `ip link`. */
import { textOrEmpty } from "../host/maybe_file.ts";

export const DEVICES = "/sys/class/net";

export interface Veth {
  readonly device: string;
  /** Absent if the device is on no bridge, or has gone meanwhile. */
  readonly bridge?: string;
}

/** Empty if the device is gone. */
export const attributeOf = (root: string, device: string, name: string): string =>
  textOrEmpty(`${root}/${device}/${name}`).trim();

/**
 * Remembers what it has read of each device, so that a new container costs no reads of the others.
 * The engine gives each device a new random name. Holds only the devices of the last listing.
 */
export class Veths {
  readonly #root: string;
  #read = new Map<string, Map<string, string>>();

  constructor(root: string = DEVICES) {
    this.#root = root;
  }

  /** Sorted. */
  names(): string[] {
    const names = [...Deno.readDirSync(this.#root)].map(({ name }) => name)
      .filter((name) => /^veth[\w.-]*$/.test(name)).sort();
    this.#read = new Map(names.map((name) => [name, this.#read.get(name) ?? new Map()]));
    return names;
  }

  list(): Veth[] {
    return this.names().map((device) => {
      const read = this.#read.get(device)!;
      try {
        const master = read.get("master") ?? Deno.readLinkSync(`${this.#root}/${device}/master`);
        read.set("master", master);
        return { device, bridge: master.split("/").at(-1)! };
      } catch {
        return { device };
      }
    });
  }

  /** Reads the attribute until it has a value, and that value is the `wanted` one if given. */
  attribute(device: string, name: string, wanted?: string): string {
    const known = this.#read.get(device)?.get(name);
    if (known && known === (wanted ?? known)) return known;
    const value = attributeOf(this.#root, device, name);
    this.#read.get(device)?.set(name, value);
    return value;
  }

  forget(): void {
    this.#read = new Map();
  }
}
