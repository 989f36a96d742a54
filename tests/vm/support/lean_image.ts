import { fromRoot } from "@/scripts/run.ts";
import { newestKernelPackage, packInitrd, releaseOf, unpackKernel } from "./kernel.ts";
import { CHANNEL, channelName, CHANNELS, exists, type SystemImage } from "./system_image.ts";

/**
 * The folder in which the image is cached between runs. An existing image is never rebuilt, so
 * increment the number in the folder's name whenever the image changes.
 */
const CACHE = fromRoot("dist/cache/vm-lean-2");

/**
 * A system image for virtual machines that need Debian's kernel but no service manager. The image
 * consists of just a kernel and an initial RAM disk. The machines use the host's root file system,
 * which provides the engine and other programs. They write only to memory.
 */
export async function leanImage(): Promise<SystemImage> {
  const kernelPackage = await newestKernelPackage();
  const release = releaseOf(kernelPackage);
  const image: SystemImage = {
    root: "/",
    kernel: `${CACHE}/kernel/boot/vmlinuz-${release}`,
    initrd: `${CACHE}/initrd-${release}.gz`,
    modules: `${CACHE}/kernel/lib/modules`,
    disk: false,
  };
  if (await exists(`${CACHE}/complete-${release}`)) return image;
  await Deno.remove(CACHE, { recursive: true }).catch(() => {});
  await Deno.mkdir(CACHE, { recursive: true });
  await unpackKernel(kernelPackage, CACHE);
  await packInitrd({ folder: CACHE, release, file: image.initrd, init: INIT });
  await Deno.writeTextFile(`${CACHE}/complete-${release}`, "");
  return image;
}

/** Folders that start empty in each virtual machine, instead of showing the host's files. */
const OWN_FOLDERS = [
  ...["run", "srv", "root", "etc/docker", "etc/fleet"],
  // These folders need their own file system. The rest of the machine runs on overlayfs, on which
  // the engine cannot store its layers.
  ...["var/lib/docker", "var/lib/containerd", "var/lib/fleet"],
].join(" ");
const COMMON_FOLDERS = "tmp var/tmp";
const NAMES = Array.from({ length: CHANNELS }, (_, i) => channelName(i)).join(" ");

/**
 * The init script. It mounts the shared root file system read-only, and overlays it with a writable
 * in-memory layer.
 */
const INIT = `#!/bin/busybox sh
alias b=/bin/busybox
b mkdir -p /proc /sys /dev /memory /shared /new
b mount -t proc proc /proc
b mount -t sysfs sysfs /sys
b mount -t devtmpfs dev /dev
while read -r module; do b insmod "/modules/$module"; done </modules/order
b mount -t 9p -o ro,trans=virtio,version=9p2000.L,cache=loose,msize=262144 root /shared
b mount -t tmpfs memory /memory
b mkdir -p /memory/upper /memory/work
b mount -t overlay -o lowerdir=/shared,upperdir=/memory/upper,workdir=/memory/work overlay /new
b mkdir -p /new/lib/modules /new/mnt/host
b mount -t 9p -o ro,trans=virtio,version=9p2000.L,cache=loose modules /new/lib/modules
b mount -t 9p -o ro,trans=virtio,version=9p2000.L,msize=262144 host /new/mnt/host
own() { b mkdir -p "/new/$2"; b mount -t tmpfs -o "mode=$1" tmpfs "/new/$2"; }
for folder in ${OWN_FOLDERS}; do own 700 "$folder"; done
for folder in ${COMMON_FOLDERS}; do own 1777 "$folder"; done
for folder in proc sys dev; do b mount --move "/$folder" "/new/$folder"; done
b cat >/new/run/channel <<'END'
${CHANNEL}END
b cat >/new/run/start <<'END'
#!/bin/sh
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
mount -t cgroup2 cgroup2 /sys/fs/cgroup
hostname "$(sed 's/.*systemd.hostname=//; s/ .*//' /proc/cmdline)"
# Nothing listens there: names are not found at once, instead of after a time-out.
rm -f /etc/resolv.conf
echo 'nameserver 127.0.0.1' >/etc/resolv.conf
ip link set lo up
for name in ${NAMES}; do
  while :; do sh /run/channel "$name"; sleep 1; done &
done
wait
END
exec /bin/busybox switch_root /new /bin/sh /run/start
`;
