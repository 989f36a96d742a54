/** Firewall rules as people write them for Docker. They guard the target 80 of the ports 8080 to 8099. */

export const [STRANGER, FRIEND] = ["203.0.113.9", "203.0.113.10"];

const user = (...rules: string[]): string[] => rules.map((rule) => `-A DOCKER-USER ${rule}`);
const PRIVATE = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"];

/** Lines of `iptables -S`. Each set blocks the stranger, and lets the friend in. */
export const OWNER_RULES = {
  publishedPort: user(
    `! -s ${FRIEND}/32 -p tcp -m conntrack --ctorigdstport 8080:8099 --ctdir ORIGINAL -j DROP`,
  ),
  bans: [
    "-N owner",
    ...user("-p tcp -m multiport --dports 80,443 -j owner", "-j RETURN"),
    `-A owner -s ${STRANGER}/32 -j REJECT --reject-with icmp-port-unreachable`,
    "-A owner -j RETURN",
  ],
  privateTargets: [
    "-N owner",
    ...user(
      "-j owner",
      "-m conntrack --ctstate RELATED,ESTABLISHED -j RETURN",
      ...PRIVATE.map((range) => `-s ${range} -j RETURN`),
      ...PRIVATE.map((range) => `-d ${range} -m conntrack --ctstate NEW -j DROP`),
      "-j RETURN",
    ),
    `-A owner -s ${FRIEND}/32 -p tcp -m tcp --dport 80 -j ACCEPT`,
  ],
  outerInterface: user(`! -s ${FRIEND}/32 -i eth0 -j DROP`),
  interfaceAndTarget: user(`-s ${STRANGER}/32 -i eth0 -p tcp -m tcp --dport 80 -j DROP`),
  allowList: user(`-s ${FRIEND}/32 -i eth0 -p tcp -m tcp --dport 80 -j RETURN`, "-i eth0 -j DROP"),
} satisfies Record<string, string[]>;

/** A script that replaces the owner's rules in one step, as a reload of a firewall does. */
export const loading = (rules: readonly string[]): string =>
  `iptables-restore -w --noflush <<'END'
*filter
:DOCKER-USER - [0:0]
:owner - [0:0]
${rules.filter((line) => line.startsWith("-A")).join("\n")}
COMMIT
END`;

/** A script that prints the address that a server sees, or nothing if the client does not get in. */
export const visit = (client: string, place: string, seconds: number): string =>
  `curl -sg -m ${seconds} --interface ${client} http://${place}/cgi-bin/who | sed 's/::ffff://; s/[][]//g'`;
