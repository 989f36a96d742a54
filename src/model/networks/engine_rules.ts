/**
 * Describes the problem that a flush of the firewall has deleted the engine's rules. `subject` is
 * its key among a node's problems, and `cure` is the command that brings the rules back.
 */
export const ENGINE_RULES = {
  subject: "the engine's firewall",
  sentence:
    "the Docker Engine's firewall rules are gone, as after iptables -F or nft flush ruleset, " +
    "so containers can lack their way out, their ports and their isolation",
  cure: "systemctl restart docker",
} as const;

/** The cause of failed starts after a flush that has deleted the engine's chains with its rules. */
export const lostChainsText = (node: string): string =>
  `the Docker Engine on ${node} has lost its firewall chains (as after nft flush ruleset)`;
