import { requireProgram } from "../../base/installed.ts";
import { textOrEmpty } from "../host/maybe_file.ts";
import type { LabLayout } from "./layout.ts";
import { must } from "./process.ts";
import { batch, replaceAddress } from "./switch.ts";
import type { RouterLayout } from "./topology.ts";

/** A NAT router: a network namespace with `eth0` on the lab's network and `lan` at its hosts. */
export class LabRouter {
  readonly layout: RouterLayout;
  readonly #lab: LabLayout;
  readonly #addressFile: string;

  constructor(lab: LabLayout, layout: RouterLayout) {
    this.#lab = lab;
    this.layout = layout;
    this.#addressFile = `${lab.folder}/${layout.name}.address`;
  }

  get name(): string {
    return this.layout.name;
  }

  /** The current public address. */
  get address(): string {
    return textOrEmpty(this.#addressFile) || this.layout.address;
  }

  async create(): Promise<void> {
    const { name, namespace, lan } = this.layout;
    const { switchNamespace, gateway } = this.#lab;
    await batch([
      `netns add ${namespace}`,
      `link add eth0 netns ${namespace} type veth peer name ${name} netns ${switchNamespace}`,
      `link add lan netns ${namespace} type veth peer name ${name}-lan netns ${switchNamespace}`,
    ]);
    await batch([
      `link add ${lan.bridge} up type bridge`,
      `link set ${name} master br0 up`,
      `link set ${name}-lan master ${lan.bridge} up`,
    ], switchNamespace);
    await batch(
      ["link set eth0 up", "link set lan up", `addr add ${lan.gateway}/24 dev lan`],
      namespace,
    );
    await replaceAddress(namespace, this.address, gateway);
    await this.exec(["sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_forward"]);
    // An accepted packet from outside would occupy its port in conntrack, and spoil hole punching.
    await this.exec(
      ["nft", "-f", "-"],
      `table ip router {
  chain inward { type nat hook prerouting priority -100; }
  chain outward {
    type nat hook postrouting priority 100;
    oifname eth0 masquerade ${this.layout.kind === "strict-nat" ? "fully-random" : ""}
    ct status dnat iifname lan masquerade
  }
  chain input { type filter hook input priority 0; iifname eth0 drop; }
}
`,
    );
  }

  /** With 1:1 NAT, sends everything for the public address on to the host's `address`. */
  async maybeForwardTo(address: string): Promise<void> {
    if (this.layout.kind !== "one-to-one") return;
    await this.exec([
      "nft",
      "flush chain ip router inward; add rule ip router inward " +
      `ip daddr != ${this.layout.lan.gateway} fib daddr type local dnat to ${address}`,
    ]);
  }

  /** Takes another public address and forgets all connections, as after a reconnect. */
  async setAddress(address: string): Promise<void> {
    requireProgram("conntrack");
    await replaceAddress(this.layout.namespace, address, this.#lab.gateway);
    await this.exec(["conntrack", "-F"]);
    await Deno.writeTextFile(this.#addressFile, address);
  }

  /** Runs a program in the router's network. It must succeed. */
  exec(argv: readonly string[], stdin = ""): Promise<string> {
    return must(["nsenter", `--net=/run/netns/${this.layout.namespace}`, ...argv], { stdin });
  }
}
