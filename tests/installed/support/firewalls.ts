import { existsSync } from "node:fs";
import { PROBE_PORTS } from "./stack.ts";

/** The ports that the docs tell users to open. Published ports need that only with IPVS. */
const PORTS = [
  ...["2377/tcp", "2380/tcp", "4789/udp", "7946/tcp", "80/tcp", "443/tcp"],
  ...existsSync("/proc/net/ip_vs") ? Object.values(PROBE_PORTS).map((port) => `${port}/tcp`) : [],
];

/** Shell scripts for one kind of firewall. */
export interface Firewall {
  /** Opens the documented ports, and starts the firewall now and at each boot. */
  readonly enable: string;
  /** Fails unless the firewall runs, and refuses incoming packets by default. */
  readonly check: string;
  readonly reload: string;
  /** Prints the settings, both those in force and the stored ones. */
  readonly settings: string;
}

export const UFW: Firewall = {
  enable: `for port in ${PORTS.join(" ")}; do ufw allow $port; done; ufw --force enable`,
  check: "ufw status verbose | grep 'Default: deny (incoming)'",
  reload: "ufw reload",
  settings: "ufw status verbose",
};

export const FIREWALLD: Firewall = {
  enable: `firewall-offline-cmd ${PORTS.map((port) => `--add-port=${port}`).join(" ")}
    systemctl enable --now firewalld`,
  check: "nft list chain inet firewalld filter_IN_public | grep reject",
  reload: "firewall-cmd --reload",
  settings: "firewall-cmd --list-all-zones; grep -r '' /etc/firewalld",
};
