#!/bin/bash
# A minimal Debian with Node and nothing else, to test what a new user experiences.
#
#   scripts/pristine.sh make FOLDER [SUITE]   creates the root file system in about 40 seconds (default: bookworm)
#   scripts/pristine.sh run FOLDER COMMAND…   runs a command in it as root; engines and labs work, too
#   scripts/pristine.sh remove FOLDER         removes it, with the remains of commands that were killed
#
# Uses this machine's settings for npm and certificates, and on Debian those for apt. Needs root, apt and Node.
set -euo pipefail

# Where the new root has a copy of this machine's CA certificates. run passes this path in variables.
TRUST=/etc/machine-certificates.crt
KEYRING=/usr/share/keyrings/debian-archive-keyring.gpg

fail() {
  printf 'error: %s\n' "$*" >&2
  exit 1
}

is_debian() { grep -qsx ID=debian /etc/os-release; }

# The mirror that this machine's apt uses for Debian's packages.
mirror() {
  apt-get indextargets --format '$(SITE) $(CODENAME) $(RELEASE)' 'Created-By: Packages' |
    awk '$1 !~ /security/ { print $1; exit }'
}

make() {
  local root=$1 suite=${2:-bookworm} site='' node npm certificates
  [ "$(id -u)" -eq 0 ] || fail "a pristine root can be made by root only"
  command -v apt-get >/dev/null || fail "a pristine root is made of Debian packages, and this machine has no apt"
  node=$(command -v node) && npm=$(command -v npx) || fail "node and npx are not on the PATH"
  if ! command -v debootstrap >/dev/null || [ ! -e "$KEYRING" ]; then
    apt-get update -qq >/dev/null 2>&1 || true
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends debootstrap debian-archive-keyring \
      >/dev/null 2>&1 || fail "apt cannot install debootstrap and debian-archive-keyring, which make a pristine root"
  fi
  # Ubuntu's mirrors have no Debian, so debootstrap uses its default there.
  if is_debian; then
    site=$(mirror)
    [ -n "$site" ] || fail "apt knows no source of packages: see /etc/apt/sources.list.d"
  fi
  mkdir -p "$root"
  # debootstrap runs in its own namespaces, so that its mounts and processes end with it. unsafe-io keeps dpkg
  # from waiting for the disk, which would take most of the time: this root need not survive a power cut.
  DPKG_FORCE=unsafe-io alone bash -c 'exec debootstrap --variant=minbase "$@" >"$2.log" 2>&1' _ "$suite" "$root" \
    ${site:+"$site"} || fail "debootstrap cannot make $suite: $(tail -n 3 "$root.log")"
  rm -f "$root.log"
  if grep -qsx "VERSION_CODENAME=$suite" /etc/os-release; then
    rm -f "$root/etc/apt/sources.list"
    cp -a /etc/apt/sources.list "$root/etc/apt/" 2>/dev/null || true
    cp -a /etc/apt/sources.list.d/. "$root/etc/apt/sources.list.d/"
  fi
  if is_debian; then cp -a /etc/apt/apt.conf.d/. "$root/etc/apt/apt.conf.d/"; fi
  echo force-unsafe-io >"$root/etc/dpkg/dpkg.cfg.d/unsafe-io"
  cp -L /etc/resolv.conf "$root/etc/resolv.conf"
  cp -L /etc/hosts "$root/etc/hosts"
  certificates=${SSL_CERT_FILE:-${NODE_EXTRA_CA_CERTS:-/etc/ssl/certs/ca-certificates.crt}}
  if [ -r "$certificates" ]; then cp -L "$certificates" "$root$TRUST"; else : >"$root$TRUST"; fi
  # Node as in its official archive: one program, with npm next to it.
  npm=$(dirname "$(dirname "$(readlink -f "$npm")")")
  mkdir -p "$root/usr/lib/node_modules" "$root/usr/etc"
  cp -L "$node" "$root/usr/bin/node"
  cp -a "$npm" "$root/usr/lib/node_modules/npm"
  ln -sf ../lib/node_modules/npm/bin/npx-cli.js "$root/usr/bin/npx"
  ln -sf ../lib/node_modules/npm/bin/npm-cli.js "$root/usr/bin/npm"
  cp -p "$HOME/.npmrc" "$root/root/" 2>/dev/null || true
  cp -p "$(dirname "$(dirname "$node")")/etc/npmrc" "$root/usr/etc/" 2>/dev/null || true
  # npm's settings may name this machine's list of certificates. In the new root, a Debian package replaces that
  # file, so name the copy instead.
  sed -i "s|^cafile *=.*|cafile=$TRUST|" "$root/root/.npmrc" "$root/usr/etc/npmrc" 2>/dev/null || true
  chroot "$root" node --version >/dev/null 2>&1 ||
    fail "this machine's Node does not run in a minimal Debian: install the one of nodejs.org"
}

# Runs a command in its own namespaces. The command and all its processes end with this script, even if the
# script is killed.
alone() {
  setpriv --pdeathsig KILL unshare --mount --propagation private --pid --fork --kill-child --mount-proc "$@"
}

# Containers do not start in a chroot, so use pivot_root. The shell stays as process 1, which has to reap
# orphans. /run/lock is shared, because all labs of a machine use one lock to choose their subnets.
# /tmp is in memory, as on Debian 13.
ENTER='
set -e
root=$0
mount --bind "$root" "$root"
for folder in sys dev; do mount --rbind "/$folder" "$root/$folder"; done
mount -t proc proc "$root/proc"
mount -t tmpfs -o mode=0755 run "$root/run"
mount -t tmpfs -o mode=1777,nosuid,nodev tmp "$root/tmp"
mkdir -p /run/lock "$root/run/lock" "$root/old"
mount --bind /run/lock "$root/run/lock"
cd "$root"
pivot_root . old
cd /
umount -l /old
set +e
"$@"
exit $?'

run() {
  local root=$1
  shift
  [ -x "$root/bin/bash" ] || fail "$root has no root file system: make it first"
  alone env -i HOME=/root "TERM=${TERM:-dumb}" LANG=C.UTF-8 \
    PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
    SSL_CERT_FILE="$TRUST" NODE_EXTRA_CA_CERTS="$TRUST" CURL_CA_BUNDLE="$TRUST" GIT_SSL_CAINFO="$TRUST" \
    bash -c "$ENTER" "$root" "$@"
}

remove() {
  local root=$1 lab id tries=0
  # A lab that was killed leaves its cgroups in the kernel. Their names contain a hash of the lab's folder.
  for lab in "$root"/var/lib/fleet-lab*/*/; do
    [ -d "$lab" ] || continue
    lab=${lab#"$root"}
    id=$(printf %s "${lab%/}" | sha256sum | cut -c 1-8)
    find /sys/fs/cgroup -depth -type d -path "*/fleet-lab/$id*" -exec rmdir {} + 2>/dev/null || true
  done
  # Processes that were just killed may still be writing.
  until rm -rf --one-file-system "$root" "$root.log" 2>/dev/null; do
    tries=$((tries + 1))
    [ "$tries" -lt 50 ] || fail "cannot remove $root"
    sleep 0.2
  done
}

# The braces make bash read the whole file before it runs a command, because the file can change meanwhile.
{
  command=${1:-}
  [ $# -ge 2 ] || { sed -n '2,9s/^# \{0,1\}//p' "$0"; exit 2; }
  shift
  case $command in
    make | run | remove) "$command" "$@" ;;
    *) fail "unknown command $command" ;;
  esac
  exit
}
