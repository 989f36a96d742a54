/** The headings of `fleet --help` with their commands, in the order shown. */
export const HELP_GROUPS: Readonly<Record<string, readonly string[]>> = {
  "Everyday": [
    "up",
    "down",
    "compose",
    "run",
    "ps",
    "logs",
    "exec",
    "stop",
    "start",
    "restart",
    "ui",
  ],
  "Finding problems": [
    "doctor",
    "diagnose",
    "history",
    "stats",
    "notify",
    "info",
    "events",
    "audit",
  ],
  "Apps": ["stack", "service", "task", "repo", "domain", "floating", "schedule", "import", "eject"],
  "Data, images and networks": ["volume", "secret", "config", "image", "registry", "network"],
  "Machines": ["init", "join", "leave", "node", "machine", "ssh", "promote", "demote", "address"],
  "Cluster": ["upgrade", "backup", "restore", "recover", "update", "policy", "swarm"],
  "Access": ["user", "join-token", "token", "ca", "unlock", "unlock-key"],
  "This program": ["context", "agent", "lab", "completion", "man", "version"],
};

/** Sorts top-level commands for the help, and gives each its heading. */
export function withHeadings(names: readonly string[]): { name: string; heading?: string }[] {
  const grouped = Object.entries(HELP_GROUPS)
    .flatMap(([heading, group]) => group.map((name) => ({ name, heading })));
  const others = names.filter((name) => !grouped.some((one) => one.name === name));
  return [...grouped, ...others.map((name) => ({ name }))];
}
