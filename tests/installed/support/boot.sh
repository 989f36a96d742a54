#!/bin/sh
# Process 1 of a machine, until it becomes systemd. It starts in new namespaces and in its own cgroup.
# Arguments: the machine's folder, its name, its number, its port on the switch, the outside's pid, the shared folder.
set -eu
folder=$1 name=$2 number=$3 port=$4 outside=/proc/$5/ns/net shared=$6
root=$folder/root

ip link add eth0 address "02:00:00:00:00:$number" type veth peer name "$port" netns "$outside"
nsenter --net="$outside" ip link set "$port" master switch up
ip address add "192.168.66.$number/24" dev eth0
ip link set eth0 up
ip route add default via 192.168.66.1

mount -o loop "$folder/disk" "$root"
cd "$root"
echo "$name" >etc/hostname
echo "127.0.0.1 localhost $name" >etc/hosts
mkdir -p mnt/nas old
mount --bind "$shared" mnt/nas

# The kernel is shared, so the machine gets no disks, and may change only the settings of its own network.
mount -t proc proc proc
mount --bind proc/sys/net proc/sys/net
mount --rbind proc/sys proc/sys
mount -o remount,bind,ro proc/sys
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs -o mode=0755 dev dev
for device in null zero full random urandom tty; do cp -a "/dev/$device" dev/; done
mkdir dev/pts dev/shm
mount -t devpts -o newinstance,ptmxmode=0666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
mount -t tmpfs -o mode=0755 run run
cat /proc/sys/kernel/random/uuid >run/boot_id
mount --bind run/boot_id proc/sys/kernel/random/boot_id

pivot_root . old
umount -l /old
mount --make-rshared /
exec env -i container=fleet-test /usr/bin/setpriv \
  --bounding-set -sys_time,-sys_module,-sys_rawio,-syslog,-audit_read,-audit_control,-wake_alarm /sbin/init
