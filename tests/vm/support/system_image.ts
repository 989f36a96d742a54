import { capture } from "@/src/adapters/lab_hosts/process.ts";
import { fromRoot } from "@/scripts/run.ts";
import { newestKernelPackage, packInitrd, releaseOf, unpackKernel } from "./kernel.ts";

/** The operating system for the virtual machines: folders and files that they share read-only. */
export interface SystemImage {
  /** The root folder, with Docker Engine and the programs that fleet needs. */
  readonly root: string;
  readonly kernel: string;
  readonly initrd: string;
  /** More words for the kernel's command line. */
  readonly kernelArguments?: string;
  /** The folder of kernel modules, which the machine sees as `/lib/modules`. */
  readonly modules: string;
  /**
   * Whether a machine has a disk, which keeps its data after a power cut. Without a disk, the
   * machine writes to memory only.
   */
  readonly disk: boolean;
}

/**
 * The folder in which the image is cached between runs. An existing image is never rebuilt, so
 * increment the number in the folder's name whenever the image changes.
 */
const CACHE = fromRoot("dist/cache/vm-4");
const PACKAGES = [
  ...["ca-certificates", "curl", "systemd", "systemd-sysv", "dbus", "udev", "kmod", "procps"],
  ...["iproute2", "iptables", "nftables", "ipvsadm", "docker.io", "openssh-server", "tcpdump"],
  ...["busybox-static", "conntrack", "apparmor", "systemd-resolved", "ufw", "docker-cli"],
  ...["docker-compose", "restic", "rsync", "ethtool", "iputils-ping", "openssl"],
];
const DOWNLOAD_TIMEOUT_MS = 900_000;

/** Returns the cached image. Builds it if it is missing, which takes about a minute and a half. */
export async function systemImage(): Promise<SystemImage> {
  const kernelPackage = await newestKernelPackage();
  const release = releaseOf(kernelPackage);
  const image: SystemImage = {
    root: `${CACHE}/root`,
    kernel: `${CACHE}/kernel/boot/vmlinuz-${release}`,
    initrd: `${CACHE}/initrd-${release}.gz`,
    modules: `${CACHE}/kernel/lib/modules`,
    disk: true,
  };
  if (await exists(`${CACHE}/complete-${release}`)) return image;
  await Deno.remove(CACHE, { recursive: true }).catch(() => {});
  await Deno.mkdir(CACHE, { recursive: true });
  await unpackKernel(kernelPackage, CACHE);
  await packInitrd({ folder: CACHE, release, file: image.initrd, init: INIT });
  await debootstrap(image.root);
  await prepareRoot(image.root);
  await Deno.writeTextFile(`${CACHE}/complete-${release}`, "");
  return image;
}

/**
 * The init script of the initial RAM disk. It loads the drivers, mounts the shared root file system
 * read-only, overlays it with the machine's disk, and starts systemd.
 */
const INIT = `#!/bin/busybox sh
alias b=/bin/busybox
b mkdir -p /proc /sys /dev /disk /shared /new
b mount -t proc proc /proc
b mount -t sysfs sysfs /sys
b mount -t devtmpfs dev /dev
while read -r module; do b insmod "/modules/$module"; done </modules/order
b mount -t 9p -o ro,trans=virtio,version=9p2000.L,cache=loose,msize=262144 root /shared
b mount -t ext4 /dev/vda /disk
b mkdir -p /disk/upper /disk/work /disk/docker /disk/srv
b mount -t overlay -o lowerdir=/shared,upperdir=/disk/upper,workdir=/disk/work overlay /new
# The engine's layers cannot lie on an overlay, and people's projects do not.
b mkdir -p /new/var/lib/docker /new/lib/modules /new/mnt/host
b mount -o bind /disk/docker /new/var/lib/docker
b mount -o bind /disk/srv /new/srv
b mount -t 9p -o ro,trans=virtio,version=9p2000.L,cache=loose modules /new/lib/modules
b mount -t 9p -o ro,trans=virtio,version=9p2000.L,msize=262144 host /new/mnt/host
b umount /proc /sys
b mount --move /dev /new/dev
exec /bin/busybox switch_root /new /sbin/init
`;

async function debootstrap(root: string): Promise<void> {
  const made = await capture(
    ["debootstrap", "--variant=minbase", `--include=${PACKAGES}`, "trixie", root],
    { timeoutMs: DOWNLOAD_TIMEOUT_MS },
  );
  if (made.code === 0) return;
  throw new Error(`debootstrap failed: ${made.stdout.slice(-500)}${made.stderr}`);
}

/**
 * A shell script that executes the tests' scripts in the machine. It receives each script as a line
 * in base64, and answers `code:stdout:stderr`, with both outputs in base64.
 */
export const CHANNEL = `#!/bin/sh
for port in /sys/class/virtio-ports/*; do
  if [ "$(cat "$port/name")" = "$1" ]; then exec 3<>"/dev/\${port##*/}"; fi
done
cd /root
export HOME=/root
work=/run/channel.$1
while IFS= read -r line <&3; do
  printf %s "$line" | base64 -d >"$work.sh"
  sh "$work.sh" >"$work.out" 2>"$work.err" </dev/null 3>&-
  code=$?
  printf '%s:%s:%s\\n' "$code" "$(base64 -w0 <"$work.out")" "$(base64 -w0 <"$work.err")" >&3
done
`;
const CHANNEL_UNIT = `[Unit]
Description=runs what the tests say
DefaultDependencies=no
After=systemd-udevd.service local-fs.target

[Service]
ExecStart=/usr/local/sbin/channel %i
KillMode=process
Restart=always
`;
/** Units that would delay the boot and that no test needs. */
const MASKED = [
  ...["e2scrub_reap.service", "ipvsadm.service", "apt-daily.timer", "apt-daily-upgrade.timer"],
  ...["modprobe@drm.service", "modprobe@fuse.service", "modprobe@efi_pstore.service"],
  ...["systemd-timesyncd.service", "getty@tty1.service", "serial-getty@ttyS0.service"],
  ...["dev-hugepages.mount", "e2scrub_all.timer", "fstrim.timer", "dpkg-db-backup.timer"],
];

async function prepareRoot(root: string): Promise<void> {
  const units = `${root}/etc/systemd/system`;
  await Deno.writeTextFile(`${root}/usr/local/sbin/channel`, CHANNEL, { mode: 0o755 });
  await Deno.chmod(`${root}/usr/local/sbin/channel`, 0o755);
  await Deno.writeTextFile(`${units}/channel@.service`, CHANNEL_UNIT);
  // It knows no other server, so look-ups fail at once instead of after a timeout.
  await Deno.remove(`${root}/etc/resolv.conf`);
  await Deno.symlink("../run/systemd/resolve/stub-resolv.conf", `${root}/etc/resolv.conf`);
  await Deno.writeTextFile(`${root}/etc/systemd/resolved.conf`, "[Resolve]\nFallbackDNS=\n");
  // The machines reach no mirror. Without its lists apt fails at once, instead of reading 50 MB
  // and retrying downloads for each package that the installer asks for.
  await Deno.remove(`${root}/var/lib/apt/lists`, { recursive: true });
  await Deno.mkdir(`${root}/var/lib/apt/lists/partial`, { recursive: true });
  const wants = `${units}/basic.target.wants`;
  await Deno.mkdir(wants, { recursive: true });
  for (let i = 0; i < CHANNELS; i++) {
    await Deno.symlink("../channel@.service", `${wants}/channel@${channelName(i)}.service`);
  }
  for (const unit of MASKED) {
    await Deno.remove(`${units}/${unit}`).catch(() => {});
    await Deno.symlink("/dev/null", `${units}/${unit}`);
  }
}

/** Maximum number of scripts that can run in a machine at the same time. */
export const CHANNELS = 4;
export const channelName = (index: number) => `fleet${index}`;

export async function exists(path: string): Promise<boolean> {
  return await Deno.stat(path).then(() => true, () => false);
}
