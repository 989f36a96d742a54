/** Groups of Linux distributions. Within a group, packages have the same names. */
export type Family = "debian" | "fedora" | "suse" | "arch" | "alpine";

/**
 * The part of fleet that starts a program. Three parts are in fleet itself: the agent, the command
 * line and labs. The others belong to the project's development: unit tests, tests on real
 * components, emulated machines and benchmarks.
 */
export type ProgramUser =
  | "agent"
  | "cli"
  | "lab"
  | "unit tests"
  | "tests"
  | "machines"
  | "benchmarks";

/** A program that fleet starts and that a machine may lack. */
export interface Program {
  readonly name: string;
  /**
   * The package that provides the program, for each distribution family. If a family lists two
   * packages, the right choice depends on the release of the distribution.
   */
  readonly packages: Readonly<Partial<Record<Family, readonly string[]>>>;
  readonly users: readonly ProgramUser[];
  /** Describes what breaks if the program is missing. Messages print it after "without it". */
  readonly without: string;
  /** True if fleet works without the program, apart from the feature that `without` describes. */
  readonly optional?: true;
  /** True if the agent starts the program only on managers. */
  readonly managersOnly?: true;
}

const packaged = (name: string, exceptions: Readonly<Partial<Record<Family, string>>> = {}) => ({
  debian: [exceptions.debian ?? name],
  fedora: [exceptions.fedora ?? name],
  suse: [exceptions.suse ?? name],
  arch: [exceptions.arch ?? name],
  alpine: [exceptions.alpine ?? name],
});
const IPROUTE = packaged("iproute2", { fedora: "iproute" });
const UTIL_LINUX = packaged("util-linux");
const NETWORKS = "there are no overlay networks or published ports";
const LABS = "there are no labs";

/**
 * Builds the `PROGRAMS` entries for programs that only the project's own tests and benchmarks
 * start. Tests and benchmarks run on Debian, so the entries list only Debian's packages.
 */
const checked = (
  users: readonly ProgramUser[],
  without: string,
  programs: readonly (readonly [name: string, ...packages: string[]])[],
): readonly Program[] =>
  programs.map(([name, ...packages]) => ({
    name,
    packages: { debian: packages },
    users,
    without,
  }));

/**
 * All programs that fleet starts, except those that every Linux system has. The installation, labs,
 * `fleet doctor`, error messages and the test setup read this table.
 */
export const PROGRAMS: readonly Program[] = [
  { name: "ip", packages: IPROUTE, users: ["agent", "lab"], without: NETWORKS },
  { name: "bridge", packages: IPROUTE, users: ["agent"], without: NETWORKS },
  { name: "nft", packages: packaged("nftables"), users: ["agent", "lab"], without: NETWORKS },
  {
    name: "iptables",
    packages: packaged("iptables"),
    users: ["agent", "lab"],
    without: "published ports cannot be reached from other machines",
  },
  {
    name: "ipvsadm",
    packages: packaged("ipvsadm"),
    users: ["agent"],
    without: "published ports are balanced by nftables, not by IPVS",
    optional: true,
  },
  {
    name: "conntrack",
    packages: packaged("conntrack-tools", { debian: "conntrack" }),
    users: ["agent"],
    without: "UDP clients that keep their source port stay cut off after an update or a crash",
    optional: true,
  },
  {
    name: "ss",
    packages: IPROUTE,
    users: ["agent"],
    without: "a client that waits for a task on a dead machine keeps waiting",
    optional: true,
  },
  {
    name: "ethtool",
    packages: packaged("ethtool"),
    users: ["agent"],
    without: "overlay networks fail on network cards that damage checksums",
    optional: true,
  },
  {
    name: "ping",
    packages: packaged("iputils", { debian: "iputils-ping" }),
    users: ["agent"],
    without: "a machine whose firewall drops connections counts as lost",
    optional: true,
  },
  {
    name: "modprobe",
    packages: packaged("kmod"),
    users: ["agent"],
    without: "the kernel's modules for VXLAN and IPVS are not loaded",
    optional: true,
  },
  {
    name: "nsenter",
    packages: UTIL_LINUX,
    users: ["agent", "lab"],
    without: "packets between containers on two nodes take a slower path",
    optional: true,
  },
  {
    name: "wg",
    packages: packaged("wireguard-tools"),
    users: ["agent"],
    without: "nodes cannot be connected by WireGuard",
    optional: true,
  },
  {
    // Linux has had WireGuard since 5.6, so a node asks for this only when its kernel refuses.
    name: "wireguard-go",
    packages: packaged("wireguard-go"),
    users: ["tests"],
    without: "a node whose kernel lacks WireGuard cannot use it",
    optional: true,
  },
  {
    name: "rsync",
    packages: packaged("rsync"),
    users: ["agent"],
    without: "a machine with an old ZFS, or without GNU's cp, cannot move or restore data",
    optional: true,
  },
  {
    name: "restic",
    packages: packaged("restic"),
    users: ["agent"],
    without: "volumes cannot be backed up",
    optional: true,
  },
  {
    name: "tar",
    packages: packaged("tar"),
    users: ["agent"],
    without: "old data cannot be saved in a folder, and restores on a tight disk can fail",
    optional: true,
  },
  {
    name: "git",
    packages: packaged("git"),
    users: ["agent", "tests"],
    without: "stacks are not deployed from Git repositories",
    optional: true,
    managersOnly: true,
  },
  {
    // Few repositories need it, so a manager asks for it only when a commit does.
    name: "git-lfs",
    packages: packaged("git-lfs"),
    users: ["unit tests", "tests"],
    without: "managers cannot deploy a repository that uses Git LFS",
    optional: true,
  },
  {
    name: "ssh",
    packages: packaged("openssh-clients", {
      debian: "openssh-client",
      arch: "openssh",
      alpine: "openssh-client",
    }),
    users: ["cli", "tests"],
    without: "fleet ssh, fleet machine and ssh:// addresses do not work",
    optional: true,
  },
  { name: "unshare", packages: UTIL_LINUX, users: ["lab"], without: LABS },
  { name: "setsid", packages: UTIL_LINUX, users: ["lab"], without: LABS },
  {
    name: "dockerd",
    packages: {
      debian: ["docker.io"],
      fedora: ["moby-engine"],
      suse: ["docker"],
      arch: ["docker"],
      alpine: ["docker"],
    },
    users: ["lab"],
    without: LABS,
  },
  {
    name: "docker",
    packages: {
      debian: ["docker.io", "docker-cli"],
      fedora: ["moby-engine", "docker-cli"],
      suse: ["docker"],
      arch: ["docker"],
      alpine: ["docker"],
    },
    users: ["lab"],
    without: "there are no labs, and no images are built",
  },
  {
    name: "busybox",
    packages: packaged("busybox", { debian: "busybox-static", suse: "busybox-static" }),
    users: ["lab"],
    without: "labs have no image busybox:latest",
  },
  {
    name: "ebtables",
    packages: packaged("iptables", {
      fedora: "iptables-nft",
      suse: "ebtables",
      arch: "iptables-nft",
    }),
    users: ["lab"],
    without: "fleet lab cut does not work",
    optional: true,
  },
  {
    name: "tc",
    packages: packaged("iproute2", { fedora: "iproute-tc" }),
    users: ["lab"],
    without: "fleet lab net --delay does not work",
    optional: true,
  },
  ...checked(["unit tests", "tests"], "tests are skipped", [
    ["ps", "procps"],
    ["python3", "python3"],
    ["aiosmtpd", "python3-aiosmtpd"],
    ["openssl", "openssl"],
    ["gzip", "gzip"],
    ["curl", "curl"],
    ["sshd", "openssh-server"],
    ["zsh", "zsh"],
    ["fish", "fish"],
    ["ssh-keygen", "openssh-client"],
    ["docker-registry", "docker-registry"],
    ["htpasswd", "apache2-utils"],
    ["losetup", "mount"],
    ["mkfs.ext4", "e2fsprogs"],
    ["mkfs.xfs", "xfsprogs"],
    ["mkfs.btrfs", "btrfs-progs"],
    ["btrfs", "btrfs-progs"],
    ["bindfs", "bindfs"],
    ["sqlite3", "sqlite3"],
    ["sqlcipher", "sqlcipher"],
    ["systemd-socket-activate", "systemd"],
  ]),
  ...checked(["tests"], "tests fail", [
    ["sysctl", "procps"],
    ["perl", "perl-base"],
    ["script", "bsdutils"],
    ["shellcheck", "shellcheck"],
    ["debootstrap", "debootstrap"],
    ["mmdebstrap", "mmdebstrap"],
    ["secilc", "secilc"],
    ["chromium", "chromium"],
    ["prometheus", "prometheus"],
    ["promtool", "prometheus"],
    ["faketime", "faketime"],
    ["haproxy", "haproxy"],
    ["pebble", "pebble"],
    // The tests need the docker-py library, which has no executable to look for. The docker-compose
    // package installs that library.
    ["docker-compose", "docker-compose"],
    ["cfssl", "golang-cfssl"],
    ["nginx", "nginx-light"],
    ["patchelf", "patchelf"],
    ["dnsmasq", "dnsmasq-base"],
    ["s6-svscan", "s6"],
    ["strace", "strace"],
    // Runs the arm64 build. The last package provides the C library that the build needs.
    ["qemu-aarch64-static", "qemu-user-static", "libgcc-s1-arm64-cross"],
  ]),
  // Debian has no such package, so no task installs it.
  { name: "gitea", packages: {}, users: [], without: "deno task gitea fails" },
  ...checked(["machines"], "there are no emulated machines", [
    ["qemu-system-x86_64", "qemu-system-x86"],
    ["depmod", "kmod"],
    ["cpio", "cpio"],
    ["tcpdump", "tcpdump"],
  ]),
  ...checked(["benchmarks"], "benchmarks fail", [
    ["caddy", "caddy"],
    ["diff", "diffutils"],
    ["etcd", "etcd-server"],
    ["dnsperf", "dnsperf"],
    ["wrk", "wrk"],
    ["iperf3", "iperf3"],
  ]),
];

const INSTALL: Readonly<Record<Family, string>> = {
  debian: "apt-get install",
  fedora: "dnf install",
  suse: "zypper install",
  arch: "pacman -S",
  alpine: "apk add",
};

/** The programs that any of `users` starts, in the order of the table. */
export function programsOf(...users: readonly ProgramUser[]): readonly Program[] {
  return PROGRAMS.filter((program) => program.users.some((user) => users.includes(user)));
}

/** The programs that the agent may start on a node. */
export function programsOfNode({ isWorker }: { readonly isWorker: boolean }): readonly Program[] {
  return programsOf("agent").filter(({ managersOnly }) => !(isWorker && managersOnly));
}

/** The distribution family in the text of /etc/os-release; `debian` when it is unknown. */
export function familyOf(osRelease: string): Family {
  const ids = [...osRelease.matchAll(/^ID(?:_LIKE)?=(.*)$/gm)].flatMap(([, value]) =>
    value!.replaceAll(/["']/g, "").split(/\s+/)
  );
  if (ids.some((id) => /^(fedora|rhel|centos|amzn)$/.test(id))) return "fedora";
  if (ids.some((id) => /suse/.test(id))) return "suse";
  if (ids.includes("arch")) return "arch";
  return ids.includes("alpine") ? "alpine" : "debian";
}

/** Formats a program and its package for a list of things to install: `nft (package nftables)`. */
export function withPackage({ name, packages }: Program, family: Family): string {
  const known = packages[family];
  return known ? `${name} (package ${known.join(" or ")})` : name;
}

export function installCommand(programs: readonly Program[], family: Family): string {
  const packages = programs.flatMap((program) => program.packages[family] ?? []);
  return `${INSTALL[family]} ${[...new Set(packages)].join(" ")}`;
}

/**
 * Whether `text` is a package installation command in the form that {@link installCommand}
 * produces.
 */
export function isInstallCommand(text: string): boolean {
  return Object.values(INSTALL).some((command) =>
    text.startsWith(`${command} `) &&
    text.slice(command.length + 1).split(" ").every((name) => /^[a-z0-9][a-z0-9.+-]*$/i.test(name))
  );
}

/**
 * The message for a missing program: its name, the install command, and what does not work without
 * it. Each candidate package gets its own command, because apt installs nothing if any listed
 * package is unavailable.
 */
export function missingSentence(name: string, family: Family): string {
  const program = PROGRAMS.find((program) => program.name === name);
  const notInstalled = `the program ${name} is not installed`;
  if (!program) return notInstalled;
  const ways = program.packages[family]?.map((each) => `${INSTALL[family]} ${each}`) ?? [];
  return `${notInstalled} (${ways.join(", or ")}): without it ${program.without}`;
}
