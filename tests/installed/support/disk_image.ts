import { createHash } from "node:crypto";
import { fromRoot } from "@/scripts/run.ts";
import { withFileLock } from "@/src/adapters/lab_hosts/lock.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";

/**
 * The machines cannot reach a mirror, so they have the packages that `install.sh` would install.
 * `tests/lab/packages` tests that part of it.
 */
const PACKAGES = [
  ...["systemd", "systemd-sysv", "dbus", "ufw", "procps", "docker.io", "iproute2", "nftables"],
  ...["iptables", "ipvsadm", "conntrack", "ethtool", "iputils-ping", "kmod", "rsync", "restic"],
  ...["git", "firewalld", "ca-certificates", "curl", "mount", "wireguard-tools"],
];
/** Units that need the internet, or that would change the kernel, which the machines share. */
const MASKED = [
  ...["apt-daily.timer", "apt-daily-upgrade.timer", "console-getty.service", "ipvsadm.service"],
  ...["systemd-sysctl.service", "systemd-binfmt.service", "proc-sys-fs-binfmt_misc.automount"],
];
const BUILD_TIMEOUT_MS = 900_000;

/** Runs in the new system. A machine starts its firewall and then the engine when it is set up. */
const CONFIGURE = `systemctl mask ${MASKED.join(" ")}
systemctl disable firewalld docker
echo nameserver 127.0.0.1 >/etc/resolv.conf`;

/**
 * Installs Debian in the folder `$1`, and writes the disk `$2`. The folder is in memory (under 1 GB)
 * and vanishes with the mount namespace. Unlike debootstrap, mmdebstrap needs only one pass of apt.
 */
const BUILD = `set -e
mount -t tmpfs -o mode=0755 root "$1"
mmdebstrap --mode=root --variant=apt --include=${PACKAGES.join(",")} \\
  --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/locale/*' \\
  bookworm "$1"
chroot "$1" sh -ec '${CONFIGURE}'
: >"$1/etc/machine-id"
mkfs.ext4 -q -F -E lazy_itable_init=0,lazy_journal_init=1 -N 100000 -d "$1" "$2.part" 6G
mv "$2.part" "$2"`;

/** Returns a disk with Debian, systemd, two firewalls and Docker Engine. It is built only once. */
export async function diskImage(): Promise<string> {
  const hash = createHash("sha256").update(BUILD).digest("hex").slice(0, 8);
  const image = fromRoot(`dist/cache/systemd-${hash}.ext4`);
  const isBuilt = () => Deno.stat(image).then(() => true, () => false);
  if (await isBuilt()) return image;
  await Deno.mkdir(fromRoot("dist/cache"), { recursive: true });
  await withFileLock(`${image}.lock`, "the machines' disk", BUILD_TIMEOUT_MS, async () => {
    if (await isBuilt()) return;
    const root = `${image}.root`;
    await Deno.mkdir(root, { recursive: true });
    const alone = [...["setpriv", "--pdeathsig", "KILL"], ...[
      "unshare",
      "--mount-proc",
      "--pid",
      "--kill-child",
    ]];
    await must([...alone, "sh", "-c", BUILD, "sh", root, image], {
      timeoutMs: BUILD_TIMEOUT_MS,
    }).finally(() => Deno.remove(root));
  });
  return image;
}
