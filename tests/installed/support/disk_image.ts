import { createHash } from "node:crypto";
import { fromRoot } from "../../../scripts/run.ts";
import { withFileLock } from "../../../src/adapters/lab_hosts/lock.ts";
import { must } from "../../../src/adapters/lab_hosts/process.ts";
import { debianBase } from "../../lab/support/debian_machine.ts";

/**
 * The machines cannot reach a mirror, so they have the packages that `install.sh` would install.
 * `tests/lab/packages` tests that part of it.
 */
const PACKAGES = [
  ...["systemd", "systemd-sysv", "dbus", "ufw", "procps", "docker.io", "iproute2", "nftables"],
  ...["iptables", "ipvsadm", "conntrack", "ethtool", "iputils-ping", "kmod", "rsync", "restic"],
  "git",
];
/** Units that need the internet, or that would change the kernel, which the machines share. */
const MASKED = [
  ...["apt-daily.timer", "apt-daily-upgrade.timer", "console-getty.service", "ipvsadm.service"],
  ...["systemd-sysctl.service", "systemd-binfmt.service", "proc-sys-fs-binfmt_misc.automount"],
];
const BUILD_TIMEOUT_MS = 900_000;

/** Copies the base system `$1` to `$2`, installs the packages, and writes the disk `$3`. */
const BUILD = `set -e
cp -a "$1" "$2"
mount -t proc proc "$2/proc"
cat /etc/resolv.conf >"$2/etc/resolv.conf"
printf '#!/bin/sh\\nexit 101\\n' >"$2/usr/sbin/policy-rc.d"
chmod 755 "$2/usr/sbin/policy-rc.d"
chroot "$2" sh -ec '
  export DEBIAN_FRONTEND=noninteractive LC_ALL=C
  apt-get update -qq
  apt-get install -y -qq --no-install-recommends -o Dpkg::Options::=--force-unsafe-io ${
  PACKAGES.join(" ")
}
  systemctl mask ${MASKED.join(" ")}
  rm -rf /usr/sbin/policy-rc.d /var/cache/apt /var/lib/apt/lists /usr/share/doc /usr/share/locale
  : >/etc/machine-id
  echo nameserver 127.0.0.1 >/etc/resolv.conf' >/dev/null
umount "$2/proc"
mkfs.ext4 -q -F -E lazy_itable_init=0,lazy_journal_init=1 -N 100000 -d "$2" "$3.part" 6G
mv "$3.part" "$3"`;

/** Returns a disk with Debian, systemd, ufw and Docker Engine. It is built once, and then kept. */
export async function diskImage(): Promise<string> {
  const hash = createHash("sha256").update(BUILD).digest("hex").slice(0, 8);
  const image = fromRoot(`dist/cache/systemd-${hash}.ext4`);
  const isBuilt = () => Deno.stat(image).then(() => true, () => false);
  if (await isBuilt()) return image;
  const base = await debianBase();
  await withFileLock(`${image}.lock`, "the machines' disk", BUILD_TIMEOUT_MS, async () => {
    if (await isBuilt()) return;
    const root = `${image}.root`;
    const remove = () => must(["rm", "-rf", "--one-file-system", root], { timeoutMs: 120_000 });
    await remove();
    const alone = ["unshare", "--mount", "--pid", "--fork", "--kill-child"];
    await must([...alone, "sh", "-c", BUILD, "sh", base, root, image], {
      timeoutMs: BUILD_TIMEOUT_MS,
    }).finally(remove);
  });
  return image;
}
