#!/bin/sh
# Installs fleet: the executable, its group, and a system service that starts at boot.
#
#   curl -fsSL RELEASES/channels/install.sh | sh
#   curl -fsSL RELEASES/channels/install.sh | sh -s -- --dry-run
#   sh install.sh --help
#
# Running the script again upgrades fleet in place; containers keep running. The script first downloads and
# checks fleet, then replaces the executable with one rename.
set -eu

# A release fills in the defaults of both settings; FLEET_RELEASES and FLEET_RELEASE_KEY override them.
RELEASES=${FLEET_RELEASES:-@RELEASES@}
# Public key (PEM) for checking RELEASE.sig, the signature of a release.
RELEASE_KEY=${FLEET_RELEASE_KEY:-@RELEASE_KEY@}

PREFIX=${FLEET_PREFIX:-/usr/local}
BIN=$PREFIX/bin/fleet
# The executable of the Debian package.
PACKAGED=/usr/bin/fleet
STATE=/var/lib/fleet
CACHE=/var/cache/fleet
DEFAULTS=/etc/default/fleet
UNIT=/etc/systemd/system/fleet.service
OPENRC=/etc/init.d/fleet
# The copy of RELEASE_KEY that fleet upgrade checks releases with.
KEYFILE=/etc/fleet/release.pem
GROUP=fleet
ENGINE_SOCKET=/var/run/docker.sock
MODULES=/sys/module
SNAP_DOCKER=/snap/bin/docker
ENGINE_REPO=/etc/yum.repos.d/docker-ce.repo
SUDOERS=/etc/sudoers
# A script that starts $BIN, on machines whose sudo does not look in /usr/local/bin.
SUDO_BIN=/usr/sbin/fleet
SUDO_MARK='# Written by the installer of fleet, for sudo.'
BASH_COMPLETIONS=/usr/share/bash-completion/completions
FISH_COMPLETIONS=/usr/share/fish/vendor_completions.d
ZSH_COMPLETIONS=/usr/share/zsh/vendor-completions
MAN_PAGES=$PREFIX/share/man/man1
# Seconds that a started service may take to answer, and a running agent to stop.
START_SECONDS=30

version='' channel=stable from='' dry_run='' uninstall='' purge='' print='' start=yes docker=ask yes=''
unsigned='' downgrade=''
work='' staged='' updated=''
# The version of the engine that answers, and why fleet cannot work with this machine's engine.
engine='' unfit=''
# Changes that take_back undoes if this run fails. $work/placed lists the files that the run created.
replaced='' grouped='' unpacked=''

usage() {
  cat <<'TEXT'
Installs fleet as a system service, or upgrades it in place.

  --version VERSION   version to install (default the channel's newest)
  --channel NAME      stable (default), or another channel of the release server
  --from FILE|URL     an executable, or a folder or mirror with the layout of the release server
  --unsigned          accept a release without a signature, such as a build of your own
  --allow-downgrade   allow a version older than the installed one
  --no-start          install only; start nothing
  --with-docker       also install Docker Engine if it is missing (on a terminal, you are asked)
  --without-docker    never install Docker Engine, and succeed without it
  --dry-run           only show what would be done
  --print FILE        write the service's file (systemd, openrc) or its settings (defaults) to standard output
  --uninstall         stop the service and remove fleet; keep its data
  --purge             with --uninstall: also leave the cluster and remove the data
  -y, --yes           do not ask for confirmation
  -h, --help          show this help

Environment: FLEET_RELEASES (release server), FLEET_PREFIX (default /usr/local).
TEXT
}

say() { printf '%s\n' "$*"; }
warn() { printf 'warning: %s\n' "$*" >&2; }
fail() {
  printf 'error: %s\n' "$*" >&2
  exit 1
}
have() { command -v "$1" >/dev/null 2>&1; }
# Runs a command that changes the machine; with --dry-run only prints it.
run() {
  if [ -n "$dry_run" ]; then say "would run: $*"; else "$@"; fi
}
# Like run, without the command's output.
run_quietly() {
  if [ -n "$dry_run" ]; then say "would run: $*"; else "$@" >/dev/null 2>&1; fi
}

cleanup() {
  code=$?
  trap - EXIT
  take_back
  [ -z "$work" ] || rm -rf "$work"
  [ -z "$staged" ] || rm -f "$staged"
  if [ "$code" -ne 0 ] && [ "$code" -ne 2 ]; then
    if [ -n "$uninstall" ]; then
      say "fleet may be removed only in part: run the same command again." >&2
    else
      say "Nothing of an earlier installation was removed." >&2
    fi
  fi
  exit "$code"
}

# Undoes a failed run: restores the previous executable, and removes the files, cache and group that the run
# created. Installed packages stay.
take_back() {
  [ -z "$replaced" ] || mv -f "$BIN.previous" "$BIN"
  if [ -n "$work" ] && [ -f "$work/placed" ]; then
    while IFS= read -r file; do rm -f "$file"; done <"$work/placed"
    [ -e "$BIN" ] || rm -f "$MAN_PAGES/fleet.1" "$MAN_PAGES"/fleet-*.1
  fi
  [ -z "$unpacked" ] || rm -rf "$CACHE"
  [ -z "$grouped" ] || groupdel "$GROUP" 2>/dev/null || delgroup "$GROUP" 2>/dev/null || true
}

# Marks the installation as complete: take_back then undoes nothing.
keep() {
  rm -f "$work/placed"
  replaced='' grouped='' unpacked=''
}

# note FILE: records FILE for take_back, unless FILE exists already. Call this before writing FILE.
note() {
  [ -e "$1" ] || printf '%s\n' "$1" >>"$work/placed"
}

parse_flags() {
  while [ $# -gt 0 ]; do
    case $1 in
      --version | --channel | --from | --print)
        [ $# -ge 2 ] || usage_error "$1 needs a value"
        case $1 in
          --version) version=${2#v} ;;
          --channel) channel=$2 ;;
          --from) from=$2 ;;
          --print) print=$2 ;;
        esac
        shift
        ;;
      --version=*) version=${1#*=} version=${version#v} ;;
      --channel=*) channel=${1#*=} ;;
      --from=*) from=${1#*=} ;;
      --unsigned) unsigned=yes ;;
      --allow-downgrade) downgrade=yes ;;
      --no-start) start='' ;;
      --with-docker) docker=yes ;;
      --without-docker) docker=no ;;
      --dry-run) dry_run=yes ;;
      --uninstall) uninstall=yes ;;
      --purge) purge=yes ;;
      -y | --yes) yes=yes ;;
      -h | --help)
        usage
        exit 0
        ;;
      *) usage_error "unknown flag $1" ;;
    esac
    shift
  done
  case $version in *[!0-9A-Za-z.+-]*) usage_error "\"$version\" is not a version" ;; esac
  case $channel in '' | *[!0-9A-Za-z.-]*) usage_error "\"$channel\" is not a channel" ;; esac
  [ -z "$purge" ] || [ -n "$uninstall" ] || usage_error "--purge goes with --uninstall"
}

usage_error() {
  printf 'error: %s; see --help\n' "$1" >&2
  exit 2
}

# ---- this machine ---------------------------------------------------------------------

# scripts/self_extracting.ts copies the part between the two marks into the header of the executable.
# >>> machine
# Prints one sentence that says why fleet's runtime cannot run on this machine, and nothing if it can.
machine_trouble() {
  machine=$(uname -m)
  # A 64-bit kernel can run a 32-bit system, as on many Raspberry Pis.
  bits=$(getconf LONG_BIT 2>/dev/null) || bits=''
  case $machine:$bits in
    armv*:* | aarch64:32)
      echo "fleet needs a 64-bit system, and this one is 32-bit ARM: on a Raspberry Pi 3 or newer install the 64-bit Raspberry Pi OS"
      return 0
      ;;
    x86_64:32 | i?86:*)
      echo "fleet needs a 64-bit system, and this one is 32-bit: install the 64-bit edition of your distribution"
      return 0
      ;;
    x86_64:* | amd64:* | aarch64:* | arm64:*) ;;
    *)
      echo "fleet is built for x86_64 and aarch64, and this machine is $machine"
      return 0
      ;;
  esac
  if ! getconf GNU_LIBC_VERSION >/dev/null 2>&1 && ls /lib/ld-musl-* >/dev/null 2>&1; then
    echo "fleet needs glibc, and this system has musl: use a distribution with glibc, such as Debian, Ubuntu or Fedora"
  fi
}
# <<< machine

detect() {
  [ "$(uname -s)" = Linux ] || fail "fleet runs on Linux; this is $(uname -s)"
  # Uninstalling works on every machine, even if fleet no longer runs there.
  trouble=''
  [ -n "$uninstall" ] || trouble=$(machine_trouble)
  [ -z "$trouble" ] || fail "$trouble"
  case $(uname -m) in
    x86_64 | amd64) arch=x86_64 ;;
    *) arch=aarch64 ;;
  esac
  distribution=unknown distribution_ids=''
  if [ -r /etc/os-release ]; then
    # shellcheck disable=SC1091
    distribution=$(. /etc/os-release && printf '%s' "${PRETTY_NAME:-${ID:-unknown}}")
    # shellcheck disable=SC1091
    distribution_ids=$(. /etc/os-release && printf '%s' "${ID:-} ${ID_LIKE:-}")
  fi
  packager=none
  for candidate in apt-get dnf yum zypper pacman apk; do
    if have "$candidate"; then packager=$candidate && break; fi
  done
  # /run/systemd/system exists only if systemd started the machine.
  if [ -d /run/systemd/system ] && have systemctl; then
    init=systemd
  elif have rc-service && have rc-update; then
    init=openrc
  else
    init=none
  fi
}

need_root() {
  [ "$(id -u)" -eq 0 ] || [ -n "$dry_run" ] ||
    fail "this changes the system: run it as root, for example: curl … | sudo sh"
}

# ---- fetching and checking ---------------------------------------------------------------------

# fetch URL FILE: downloads a URL, or copies a local file, to FILE.
fetch() {
  case $1 in
    http://* | https://*)
      if have curl; then
        curl -fsSL --retry 3 --connect-timeout 10 -o "$2" "$1"
      elif have wget; then
        wget -q -T 30 -t 3 -O "$2" "$1"
      else
        fail "curl or wget is needed to download $1: install one of them"
      fi
      ;;
    *) cp "$1" "$2" ;;
  esac
}

exists() {
  case $1 in
    http://* | https://*) fetch "$1" "$work/probe" 2>/dev/null ;;
    *) [ -f "$1" ] ;;
  esac
}

sha256_of() {
  if have sha256sum; then
    sha256sum "$1" | cut -d ' ' -f 1
  elif have openssl; then
    openssl dgst -sha256 -r "$1" | cut -d ' ' -f 1
  else
    fail "sha256sum or openssl is needed to check the download: install one of them"
  fi
}

# check_sum FILE SUMS NAME: fails unless SUMS lists the SHA-256 of FILE under NAME.
check_sum() {
  wanted=$(awk -v name="$3" '$2 == name || $2 == "*" name { print $1; exit }' "$2")
  [ -n "$wanted" ] || fail "the list of checksums does not name $3"
  found=$(sha256_of "$1")
  [ "$wanted" = "$found" ] ||
    fail "$3 is damaged or not what was released: its SHA-256 is $found, not $wanted"
}

# check_release FOLDER: checks the signature of the release in FOLDER. Writes the signed version and checksums
# to $work/release, and sets $signed to the version.
check_release() {
  case $RELEASE_KEY in
    '' | @*) fail "this copy of install.sh knows no release key, so it cannot check $1: set FLEET_RELEASE_KEY, or give --unsigned to install it anyway" ;;
  esac
  for file in RELEASE RELEASE.sig; do
    exists "$1/$file" || fail "the release is not signed: there is no $1/$file; give --unsigned to install it anyway"
  done
  fetch "$1/RELEASE" "$work/release"
  fetch "$1/RELEASE.sig" "$work/signature"
  have openssl || install_packages openssl || true
  have openssl || fail "openssl is needed to check the signature of the release: install it"
  printf '%s\n' "$RELEASE_KEY" >"$work/key.pem"
  openssl dgst -sha256 -verify "$work/key.pem" -signature "$work/signature" "$work/release" >/dev/null 2>&1 ||
    fail "the signature of the release is not the release key's: do not install this"
  signed=$(sed -n '1s/^fleet //p' "$work/release")
  say "Signature of fleet $signed: good."
}

# Writes the executable to $work/fleet, checks it, and then runs it to get its version.
obtain() {
  source=$from
  if [ -z "$source" ]; then
    case $RELEASES in
      '' | @*) fail "this copy of install.sh names no release server: give --from FILE|URL, or set FLEET_RELEASES" ;;
    esac
    source=$RELEASES
  fi
  name=fleet-linux-$arch
  if is_executable_source "$source"; then
    say "Taking fleet from $source."
    if [ -z "$unsigned" ] && [ -f "$source" ] && [ ! -e "$KEYFILE" ]; then
      case $RELEASE_KEY in
        '' | @*)
          warn "this machine has no release key, so nothing proves what is in $source"
          unsigned=yes
          ;;
      esac
    fi
    if [ -z "$unsigned" ]; then
      check_release "$(dirname "$source")"
      [ "$signed" = "${version:-$signed}" ] ||
        fail "$source is not what it says: its release was signed as $signed, not $version"
    fi
    fetch "$source" "$work/fleet" || fail "could not get $source"
    if [ -z "$unsigned" ]; then
      check_sum "$work/fleet" "$work/release" "$name"
    elif exists "$source.sha256"; then
      fetch "$source.sha256" "$work/sums"
      check_sum "$work/fleet" "$work/sums" "$(basename "$source")"
    else
      # Warn only about a download: a local file cannot be damaged on its way.
      case $source in
        http://* | https://*) warn "there is no $source.sha256 to check it with" ;;
      esac
    fi
  else
    from_server "${source%/}"
  fi
  chmod 0755 "$work/fleet"
  offered=$("$work/fleet" --version 2>"$work/said") ||
    fail "the downloaded fleet does not run on this machine ($distribution, $arch): $(tail -n 1 "$work/said")"
}

# from_server SOURCE: fetches and checks the executable from a release server, or from a folder with its layout.
from_server() {
  if [ -z "$version" ]; then
    fetch "$1/channels/$channel" "$work/channel" ||
      fail "the release server $1 has no channel \"$channel\""
    version=$(head -n 1 "$work/channel")
    version=${version#v}
    case $version in '' | *[!0-9A-Za-z.+-]*) fail "$1/channels/$channel holds no version" ;; esac
  fi
  folder=$1/v$version
  say "Fetching fleet $version for $arch from $1."
  fetch "$folder/SHA256SUMS" "$work/sums" || fail "the release server $1 has no version $version"
  if [ -z "$unsigned" ]; then
    check_release "$folder"
    [ "$signed" = "$version" ] ||
      fail "$folder has the wrong release: it was signed as $signed, not $version"
    mv "$work/release" "$work/sums"
  fi
  fetch "$folder/$name" "$work/fleet" || fail "could not get $folder/$name"
  check_sum "$work/fleet" "$work/sums" "$name"
  say "Checksum: good."
}

# Fails if the new version is older than the installed one, unless --allow-downgrade is given.
check_age() {
  if [ -n "$downgrade" ] || [ -z "$before" ]; then return 0; fi
  new=$(version_in "$offered") old=$(version_in "$before")
  if is_older "$new" "$old"; then
    fail "fleet $new is older than $old, the installed version: give --allow-downgrade to install it"
  fi
}

# Extracts VERSION from "fleet version VERSION, …".
version_in() { printf '%s\n' "$1" | sed -n '1s/^fleet version \([0-9A-Za-z.+-]*\).*/\1/p'; }

# Whether version $1 is older than version $2, by the rules of semantic versioning.
is_older() {
  if [ -z "$1" ] || [ -z "$2" ]; then return 1; fi
  awk -v a="$1" -v b="$2" 'BEGIN {
    sub(/[+].*/, "", a); sub(/[+].*/, "", b)
    preA = preB = ""
    if (i = index(a, "-")) { preA = substr(a, i + 1); a = substr(a, 1, i - 1) }
    if (i = index(b, "-")) { preB = substr(b, i + 1); b = substr(b, 1, i - 1) }
    split(a, x, "."); split(b, y, ".")
    for (i = 1; i <= 3; i++) if (x[i] + 0 != y[i] + 0) exit !(x[i] + 0 < y[i] + 0)
    if (preA == preB || preA == "") exit 1
    if (preB == "") exit 0
    n = split(preA, x, "."); m = split(preB, y, ".")
    for (i = 1; i <= n && i <= m; i++) {
      if (x[i] == y[i]) continue
      numberX = x[i] ~ /^[0-9]+$/; numberY = y[i] ~ /^[0-9]+$/
      if (numberX && numberY) exit !(x[i] + 0 < y[i] + 0)
      if (numberX != numberY) exit !numberX
      exit !(x[i] "" < y[i] "")
    }
    exit !(n < m)
  }'
}

is_executable_source() {
  case $1 in
    http://* | https://*) case $(basename "$1") in fleet | fleet-linux-*) return 0 ;; *) return 1 ;; esac ;;
    *)
      [ -e "$1" ] || fail "$1 does not exist"
      [ -f "$1" ]
      ;;
  esac
}

# ---- programs that fleet needs --------------------------------------------------------------------------

# Runs apt-get, and shows the end of its output only if it fails. On a new machine, automatic upgrades often
# have the lock.
apt_get() {
  if [ -n "$dry_run" ]; then say "would run: apt-get $*" && return 0; fi
  said=$(DEBIAN_FRONTEND=noninteractive apt-get -o DPkg::Lock::Timeout=300 "$@" 2>&1 </dev/null) && return 0
  printf '%s\n' "$said" | tail -n 10 >&2
  return 1
}

# One bad source makes the update fail, but apt still reads the others.
apt_update() {
  [ -n "$updated" ] || apt_get update -qq || warn "apt cannot read all of its sources; going on with the others"
  updated=yes
}

apt_has() { apt-cache show "$1" 2>/dev/null | grep -q '^Package:'; }

install_packages() {
  case $packager in
    apt-get) apt_update && apt_get install -y -qq --no-install-recommends "$@" ;;
    dnf | yum) run "$packager" install -y -q "$@" ;;
    zypper) run zypper --non-interactive --quiet install "$@" ;;
    pacman) run pacman -S --needed --noconfirm "$@" ;;
    apk) run apk add --quiet "$@" ;;
    *) return 1 ;;
  esac
}

# Programs that the agent starts: name, then its package for apt-get, dnf, zypper, pacman and apk.
# A test compares the list with src/base/programs.ts, which has the purpose of each.
PROGRAMS='ip iproute2 iproute iproute2 iproute2 iproute2
bridge iproute2 iproute iproute2 iproute2 iproute2
nft nftables nftables nftables nftables nftables
iptables iptables iptables iptables iptables iptables
ipvsadm ipvsadm ipvsadm ipvsadm ipvsadm ipvsadm
conntrack conntrack conntrack-tools conntrack-tools conntrack-tools conntrack-tools
ss iproute2 iproute iproute2 iproute2 iproute2
ethtool ethtool ethtool ethtool ethtool ethtool
ping iputils-ping iputils iputils iputils iputils
modprobe kmod kmod kmod kmod kmod
nsenter util-linux util-linux util-linux util-linux util-linux
wg wireguard-tools wireguard-tools wireguard-tools wireguard-tools wireguard-tools
rsync rsync rsync rsync rsync rsync
restic restic restic restic restic restic
tar tar tar tar tar tar
git git git git git git'

missing_packages() {
  printf '%s\n' "$PROGRAMS" | while read -r program apt dnf zypper pacman apk; do
    if have "$program" || [ -x "/usr/sbin/$program" ] || [ -x "/sbin/$program" ]; then continue; fi
    case $packager in
      dnf | yum) printf '%s\n' "$dnf" ;;
      zypper) printf '%s\n' "$zypper" ;;
      pacman) printf '%s\n' "$pacman" ;;
      apk) printf '%s\n' "$apk" ;;
      *) printf '%s\n' "$apt" ;;
    esac
  done | sort -u
}

tools() {
  # shellcheck disable=SC2046
  set -- $(missing_packages)
  [ $# -gt 0 ] || return 0
  say "Installing $*."
  install_packages "$@" && return 0
  failed=$*
  if [ "$packager" != none ] && [ $# -gt 1 ]; then
    # One unknown package makes the whole command fail (Red Hat's own repositories have no restic), so install
    # each package alone.
    failed=''
    for package in "$@"; do install_packages "$package" 2>/dev/null || failed="$failed $package"; done
  fi
  [ -z "$failed" ] ||
    warn "could not install ${failed# }: install them by hand; \"fleet doctor\" says what does not work without them"
}

# Linux has had WireGuard since 5.6, but the kernels of some NAS and virtual servers lack it.
userspace_wireguard() {
  if have wireguard-go || [ -d "$MODULES/wireguard" ]; then return 0; fi
  if PATH=$PATH:/usr/sbin:/sbin modprobe -n -q wireguard 2>/dev/null; then return 0; fi
  say "Installing wireguard-go, because this kernel lacks WireGuard."
  install_packages wireguard-go ||
    warn "could not install wireguard-go: install it by hand before this machine joins others over a public network"
}

# ---- Docker Engine ------------------------------------------------------------------------------

# setting NAME: the value of one of the agent's settings.
setting() { sed -n "s/^$1=//p" "$DEFAULTS" 2>/dev/null | tail -n 1 | tr -d "\"'"; }

# An upgrade leaves a stopped engine alone. Even a question would start it, because systemd listens on its socket.
stays_stopped() {
  [ -n "$before" ] && [ "$init" = systemd ] && [ "$engine_host" = "unix://$ENGINE_SOCKET" ] &&
    systemctl is-active --quiet docker.socket && ! systemctl is-active --quiet docker.service
}

# Asks the engine for its description, and sets $engine and $unfit. The new fleet asks, because the machine may
# have neither curl nor Docker's client. A test compares the cases with src/model/nodes/unfit_engines.ts.
ask_engine() {
  engine_host=$(setting FLEET_DOCKER_HOST)
  : "${engine_host:=unix://$ENGINE_SOCKET}"
  engine='' unfit='' kind=''
  if stays_stopped; then return 0; fi
  if engine_said=$(timeout "$START_SECONDS" "$work/fleet" --host "$engine_host" info --format json 2>&1); then
    engine=$(printf '%s\n' "$engine_said" | sed -n 's/.*"ServerVersion":"\([^"]*\)".*/\1/p')
    case $engine_said in
      *'"BuildahVersion":'*) kind=podman ;;
      *'"DockerRootDir":"/var/snap/'* | *'"OperatingSystem":"Ubuntu Core'*) kind=snap ;;
      *'"name=rootless"'*) kind=rootless ;;
      *'"OperatingSystem":"Docker Desktop'*) kind=desktop ;;
    esac
  elif ! have dockerd; then
    if [ -e "$SNAP_DOCKER" ]; then kind=snap; fi
    if have docker && docker --version 2>/dev/null | grep -qi podman; then kind=podman; fi
  fi
  case $kind in
    podman) unfit="the engine is Podman, and fleet needs Docker Engine: remove the package podman-docker, and install Docker Engine" ;;
    snap) unfit="Docker is from a snap, which cannot mount fleet's folders: save its volumes, remove the snap, and install Docker Engine from a package" ;;
    rootless) unfit="Docker is rootless, so fleet cannot connect its containers to networks: use a Docker Engine that root runs" ;;
    desktop) unfit="Docker Desktop runs containers in a virtual machine, out of fleet's reach: install Docker Engine on the machine itself" ;;
  esac
}

# An upgrade goes on with any engine, and so does an installation --without-docker.
needs_engine() { [ -z "$before" ] && [ "$docker" != no ]; }
starts_engine() { [ -n "$start" ] && [ "$init" != none ] && [ -z "$dry_run" ]; }

check_engine() {
  ask_engine
  if [ -n "$unfit" ] && needs_engine; then fail "$unfit"; fi
}

docker_engine() {
  if [ -n "$engine$unfit" ] || have dockerd || [ -S "$ENGINE_SOCKET" ]; then return 0; fi
  if [ "$docker" = ask ]; then
    if [ -n "$yes" ]; then
      docker=yes
    elif [ -t 1 ] && [ -r /dev/tty ] && [ -z "$dry_run" ]; then
      printf 'fleet needs Docker Engine, which is not installed. Install it now? [Y/n] '
      read -r answer </dev/tty || answer=n
      case $answer in '' | [Yy]*) docker=yes ;; *) docker=no ;; esac
    elif needs_engine && starts_engine; then
      fail "fleet needs Docker Engine, which is not installed: run this again with --with-docker, or with --without-docker"
    fi
  fi
  [ "$docker" = yes ] || return 0
  say "Installing Docker Engine."
  buildx='docker-buildx'
  engine_packages || fail "Docker Engine could not be installed, see above: install it by hand and run this again"
  [ -z "$buildx" ] || install_packages "$buildx" || warn "could not install $buildx: builds of images need it"
  case $init in
    systemd) run_quietly systemctl enable --now docker || true ;;
    openrc) run_quietly rc-update add docker default || true ;;
  esac
}

# Installs the engine, and sets $buildx to the package of Docker's builder if it is a separate one.
engine_packages() {
  case $packager:" $distribution_ids " in
    apt-get:*)
      # Newer releases of the distribution have Docker's client and builder in separate packages.
      apt_update
      apt_has "$buildx" || buildx=''
      if apt_has docker-cli; then install_packages docker.io docker-cli; else install_packages docker.io; fi
      ;;
    *:' amzn '*) buildx='' && install_packages docker ;;
    dnf:*' rhel '* | yum:*' rhel '*)
      # The package "docker" of these systems is Podman.
      buildx='docker-buildx-plugin'
      docker_repository && install_packages docker-ce docker-ce-cli containerd.io
      ;;
    dnf:* | yum:*) install_packages moby-engine ;;
    apk:*) buildx='docker-cli-buildx' && install_packages docker ;;
    *) install_packages docker ;;
  esac
}

docker_repository() {
  [ ! -e "$ENGINE_REPO" ] || return 0
  case $distribution_ids in centos*) system=centos ;; *) system=rhel ;; esac
  say "Adding Docker's repository."
  fetch "https://download.docker.com/linux/$system/docker-ce.repo" "$work/docker.repo" || return 1
  # Not with put: like the packages, the repository stays if the installation fails.
  run install -m 0644 "$work/docker.repo" "$ENGINE_REPO"
}

wait_for_engine() {
  if [ -z "$engine" ] && { needs_engine || [ "$docker" = yes ]; } && starts_engine; then
    if [ "$init" = systemd ]; then systemctl start docker; else rc-service docker start; fi >/dev/null 2>&1 || true
    tries=0
    while check_engine; [ -z "$engine" ] && needs_engine; do
      tries=$((tries + 1))
      [ "$tries" -lt "$START_SECONDS" ] ||
        fail "Docker Engine does not answer ($(printf '%s\n' "$engine_said" | sed -n '1s/^error: //p')): see \"journalctl -u docker\", and run this again"
      sleep 1
    done
  fi
  [ -z "$engine" ] || [ -n "$unfit" ] || say "Docker Engine $engine answers."
}

warn_of_engine() {
  [ -n "$engine" ] || ask_engine
  if [ -n "$unfit" ]; then
    warn "$unfit"
  elif stays_stopped; then
    warn "Docker Engine is stopped: start it with \"systemctl start docker\""
  elif [ -z "$engine" ]; then
    warn "no Docker Engine answers, so fleet cannot run services yet: start it, or install it with --with-docker"
  fi
}

# ---- the executable and the service --------------------------------------------------------------

group() {
  if grep -q "^$GROUP:" /etc/group; then return 0; fi
  say "Creating the group $GROUP: its members can use the cluster, and so have root access to it."
  if have groupadd; then run groupadd --system "$GROUP"; else run addgroup -S "$GROUP"; fi
  [ -n "$dry_run" ] || grouped=yes
}

# Writes a file to the disk. Without this, the renamed file can be empty after a power cut.
flush() { sync "$1" 2>/dev/null || true; }

put_executable() {
  if [ -n "$dry_run" ]; then
    say "would install: $BIN ($offered)"
    return 0
  fi
  mkdir -p "$(dirname "$BIN")"
  # Write the new file beside the old one: a rename is a single step only within a file system.
  staged=$(mktemp "$(dirname "$BIN")/.fleet.XXXXXX")
  cat "$work/fleet" >"$staged"
  chmod 0755 "$staged"
  flush "$staged"
  note "$BIN"
  # Keep the previous executable: take_back restores it after a failure, and users can restore it by hand.
  if [ -f "$BIN" ]; then
    cp -p "$BIN" "$BIN.previous"
    replaced=yes
  fi
  mv -f "$staged" "$BIN"
  staged=''
  # End the trial of an earlier fleet upgrade: after failed starts, it would restore the previous executable.
  rm -f "$BIN.trial" "$BIN.rolled-back"
}

# put FILE MODE: writes standard input to a new file beside FILE, then renames the new file to FILE.
put() {
  if [ -n "$dry_run" ]; then
    cat >/dev/null
    say "would write: $1"
    return 0
  fi
  mkdir -p "$(dirname "$1")"
  staged=$(mktemp "$(dirname "$1")/.fleet.XXXXXX")
  cat >"$staged"
  chmod "$2" "$staged"
  flush "$staged"
  note "$1"
  mv -f "$staged" "$1"
  staged=''
}

# On Red Hat's systems, "sudo fleet" would not find the executable.
sudo_path() {
  [ "$PREFIX" = /usr/local ] && [ ! -e "$SUDO_BIN" ] || return 0
  grep -hs '^Defaults.*secure_path' "$SUDOERS" "$SUDOERS".d/* | grep -qv /usr/local/bin || return 0
  printf '#!/bin/sh\n%s\nexec %s "$@"\n' "$SUDO_MARK" "$BIN" | put "$SUDO_BIN" 0755
}

remove_sudo_path() {
  if [ "$(sed -n '2{p;q;}' "$SUDO_BIN" 2>/dev/null)" = "$SUDO_MARK" ]; then run rm -f "$SUDO_BIN"; fi
}

systemd_unit() {
  # Add no setting that gives the service a mount namespace of its own: the engine must see the agent's mounts
  # (secrets on tmpfs). Add no MemoryDenyWriteExecute: V8 needs executable memory. Add no RestrictSUIDSGID: moves and
  # restores must keep the modes of files. Do not want docker.service: a restart of the agent would start a stopped
  # engine. KillMode leaves the agent its children for the last copy of a shutdown. The agent itself writes the unit
  # that stops it first. A test compares UMask and Environment with src/base/service_settings.ts.
  cat <<TEXT
[Unit]
Description=fleet agent: services on a cluster of Docker hosts
Wants=network-online.target
After=network-online.target docker.service
# Restarts without limit: the cause of a failed start may go away later.
StartLimitIntervalSec=0

[Service]
Type=notify
NotifyAccess=main
EnvironmentFile=-$DEFAULTS
Environment=HOME=/root FLEET_SUPERVISED=1
# Returns to the previous executable if an upgrade does not start; fleet upgrade writes the script.
ExecStartPre=-/bin/sh -c '[ ! -r $STATE/upgrade-guard.sh ] || exec /bin/sh $STATE/upgrade-guard.sh'
ExecStart=$BIN agent
ExecReload=/bin/kill -HUP \$MAINPID
Restart=always
RestartSec=2
TimeoutStartSec=120
TimeoutStopSec=15
KillMode=mixed
WatchdogSec=60
RuntimeDirectory=fleet
RuntimeDirectoryPreserve=yes
RuntimeDirectoryMode=0755
StateDirectory=fleet
StateDirectoryMode=0700
UMask=0077
LimitNOFILE=1048576
LimitCORE=0
TasksMax=infinity
OOMScoreAdjust=-500
# The agent goes on if the kernel kills one of its children, such as restic.
OOMPolicy=continue
NoNewPrivileges=yes
LockPersonality=yes
RestrictRealtime=yes
SystemCallArchitectures=native
KeyringMode=private

[Install]
WantedBy=multi-user.target
TEXT
}

openrc_script() {
  cat <<TEXT
#!/sbin/openrc-run
description="fleet agent: services on a cluster of Docker hosts"
supervisor=supervise-daemon
command="$BIN"
command_args="agent"
respawn_delay=2
respawn_max=0
# At a shutdown, the agent makes a last copy of data that has a standby.
retry="TERM/160/KILL/5"
output_log=/var/log/fleet.log
error_log=/var/log/fleet.log
rc_ulimit="-n 1048576 -c 0"
extra_started_commands="reload"

depend() {
  need net
  after docker firewall
}

start_pre() {
  checkpath -d -m 0755 /run/fleet
  checkpath -d -m 0700 $STATE
  set -a
  if [ -r $DEFAULTS ]; then . $DEFAULTS; fi
  set +a
  export FLEET_SUPERVISED=1
  if [ -r $STATE/upgrade-guard.sh ]; then sh $STATE/upgrade-guard.sh; fi
}

reload() {
  ebegin "Reloading \$RC_SVCNAME"
  supervise-daemon "\$RC_SVCNAME" --signal HUP
  eend \$?
}
TEXT
}

defaults_file() {
  cat <<'TEXT'
# Settings of the fleet agent; every flag of `fleet agent` is a variable here. After a change:
# systemctl restart fleet (or: rc-service fleet restart). Containers keep running.
#FLEET_LISTEN_ADDR=0.0.0.0:2377
#FLEET_LOG_LEVEL=info
# An HTTP proxy for the agent's requests. Docker Engine has its own setting.
#HTTP_PROXY=http://proxy.example.com:3128
#HTTPS_PROXY=http://proxy.example.com:3128
#NO_PROXY=git.example.com,.internal
TEXT
  case $RELEASES in
    '' | @*) say "#FLEET_RELEASES=" ;;
    *) say "# Release server of fleet upgrade." && say "FLEET_RELEASES=$RELEASES" ;;
  esac
}

release_key() {
  case $RELEASE_KEY in '' | @*) return 0 ;; esac
  printf '%s\n' "$RELEASE_KEY" | put "$KEYFILE" 0644
}

# Installs shell completions and manual pages. The installation goes on if fleet cannot generate them.
integrations() {
  program=$BIN
  [ -z "$dry_run" ] || program=$work/fleet
  "$program" completion bash >"$work/bash" 2>/dev/null && [ -s "$work/bash" ] || return 0
  if [ -d "$BASH_COMPLETIONS" ]; then put "$BASH_COMPLETIONS/fleet" 0644 <"$work/bash"; fi
  if [ -d "$FISH_COMPLETIONS" ]; then "$program" completion fish | put "$FISH_COMPLETIONS/fleet.fish" 0644; fi
  if [ -d "$ZSH_COMPLETIONS" ]; then "$program" completion zsh | put "$ZSH_COMPLETIONS/_fleet" 0644; fi
  if [ -n "$dry_run" ]; then
    say "would write: $MAN_PAGES/fleet.1 and a page for each command"
    return 0
  fi
  mkdir -p "$MAN_PAGES"
  "$BIN" man --output "$MAN_PAGES" >/dev/null 2>&1 || warn "the manual pages could not be written"
}

# Stops an agent that fleet init or fleet join started in the background: only one agent can use $STATE.
stop_agent() {
  pid=$(cat "$STATE/lock" 2>/dev/null) || return 0
  is_agent "$pid" || return 0
  run kill "$pid"
  tries=0
  while [ -z "$dry_run" ] && is_agent "$pid"; do
    tries=$((tries + 1))
    [ "$tries" -lt "$START_SECONDS" ] || fail "the running agent (pid $pid) does not stop"
    sleep 1
  done
}

is_agent() {
  case $1 in '' | *[!0-9]*) return 1 ;; esac
  # 2>/dev/null comes first, so that it also hides the shell's message about a missing file.
  tr '\0' '\n' 2>/dev/null <"/proc/$1/cmdline" | grep -qx agent
}

service() {
  [ -f "$DEFAULTS" ] || defaults_file | put "$DEFAULTS" 0644
  release_key
  case $init in
    systemd)
      systemd_unit | put "$UNIT" 0644
      run systemctl daemon-reload
      [ -z "$start" ] || run_quietly systemctl enable fleet
      [ -z "$start" ] || systemctl is-active --quiet fleet || stop_agent
      [ -z "$start" ] || run systemctl restart fleet ||
        fail "the service does not start: see \"journalctl -u fleet\""
      ;;
    openrc)
      openrc_script | put "$OPENRC" 0755
      [ -z "$start" ] || run_quietly rc-update add fleet default
      # The agent does not start the engine, so the boot must.
      [ -z "$start" ] || [ ! -e /etc/init.d/docker ] || run_quietly rc-update add docker default
      [ -z "$start" ] || rc-service fleet status >/dev/null 2>&1 || stop_agent
      [ -z "$start" ] || run rc-service fleet restart
      ;;
    none)
      say "This machine has neither systemd nor OpenRC: have your supervisor run \"$BIN agent\" and restart it when it exits."
      keep
      return 0
      ;;
  esac
  keep
  if [ -z "$start" ] || [ -n "$dry_run" ]; then return 0; fi
  wait_for_agent
}

# Whether the service's agent answers. The caller's context and FLEET_HOST may name another agent.
agent_answers() {
  socket=$(setting FLEET_SOCKET)
  said=$("$BIN" --host "unix://${socket:-/run/fleet/fleet.sock}" info 2>&1) && return 0
  # An agent without Docker Engine answers with an error. Only errors of the connection name the agent's socket.
  case $said in *'agent at unix://'*) return 1 ;; esac
}

wait_for_agent() {
  tries=0
  until agent_answers; do
    tries=$((tries + 1))
    [ "$tries" -lt "$START_SECONDS" ] ||
      fail "fleet is installed, but its service does not answer: see \"journalctl -u fleet\" or /var/log/fleet.log"
    sleep 1
  done
}

# Removes the unpacked program. Other files in the folder that FLEET_CACHE_DIR names stay.
remove_cache() {
  run rm -rf "$CACHE"
  own=${FLEET_CACHE_DIR:-$(setting FLEET_CACHE_DIR)}
  case $own in
    /*)
      run rm -rf "$own"/app-* "$own"/deno-* "$own"/npm-* "$own"/.npm-* "$own"/.unpack-*
      [ -n "$dry_run" ] || rmdir "$own" 2>/dev/null || true
      ;;
  esac
}

# dpkg keeps the file list of a removed package, so check the executable too.
is_package() { [ -x "$PACKAGED" ] && [ -e /var/lib/dpkg/info/fleet.list ]; }

# A node of a cluster has a certificate, unless its settings keep the data in another folder.
may_be_member() { [ -e "$STATE/node.crt" ] || grep -Eqs '^[^#]*(DATA_DIR|data-dir)' "$DEFAULTS"; }

# leave EXECUTABLE: with --purge, makes this node leave its cluster.
leave() {
  [ -n "$purge" ] && [ -x "$1" ] || return 0
  run_quietly "$1" leave --force || ! may_be_member || warn "this node could not leave its cluster: run \"fleet node rm\" on a manager"
}

# Removes the files of src/adapters/host/shutdown_order.ts.
remove_shutdown_unit() {
  units=$(dirname "$UNIT")
  [ -e "$units/fleet-shutdown.service" ] || return 0
  run_quietly systemctl stop fleet-shutdown || true
  for file in "$units"/*.d/fleet-shutdown.conf; do
    run rm -f "$file"
    [ -n "$dry_run" ] || rmdir "$(dirname "$file")" 2>/dev/null || true
  done
  run rm -f "$units/fleet-shutdown.service"
}

remove() {
  if is_package; then
    leave "$PACKAGED"
    if [ -n "$purge" ]; then run apt-get purge -y -qq fleet; else run apt-get remove -y -qq fleet; fi
    return 0
  fi
  if [ ! -e "$BIN" ] && [ ! -e "$UNIT" ] && [ ! -e "$OPENRC" ] && [ ! -e "$CACHE" ] && { [ -z "$purge" ] || [ ! -e "$STATE" ]; }; then
    say "fleet is not installed here."
    return 0
  fi
  leave "$BIN"
  case $init in
    systemd)
      [ ! -e "$UNIT" ] || run_quietly systemctl disable --now fleet || true
      remove_shutdown_unit
      ;;
    openrc)
      if [ -e "$OPENRC" ]; then
        run_quietly rc-service fleet stop || true
        run_quietly rc-update del fleet default || true
      fi
      ;;
  esac
  stop_agent
  run rm -f "$UNIT" "$OPENRC" "$BIN" "$BIN.previous" "$BIN.trial" "$BIN.rolled-back" "$KEYFILE"
  remove_sudo_path
  [ -n "$dry_run" ] || rmdir "$(dirname "$KEYFILE")" 2>/dev/null || true
  run rm -f "$BASH_COMPLETIONS/fleet" "$FISH_COMPLETIONS/fleet.fish" "$ZSH_COMPLETIONS/_fleet"
  run rm -f "$MAN_PAGES/fleet.1" "$MAN_PAGES"/fleet-*.1
  [ "$init" != systemd ] || run systemctl daemon-reload
  remove_cache
  if [ -n "$purge" ]; then
    run rm -rf "$STATE" "$DEFAULTS" /run/fleet /var/log/fleet.log
    if grep -q "^$GROUP:" /etc/group; then
      if have groupdel; then run groupdel "$GROUP"; else run delgroup "$GROUP"; fi
    fi
    [ -n "$dry_run" ] || say "fleet and its data are gone."
  elif [ -z "$dry_run" ]; then
    say "fleet is removed; its data is kept in $STATE (remove it with --uninstall --purge)."
  fi
  [ -z "$dry_run" ] || say "Nothing was changed."
}

# Creates the temporary folder $work on a file system that allows programs to run, because the downloaded
# executable is tried there.
work_folder() {
  for place in "${TMPDIR:-/tmp}" /var/tmp /dev/shm "$(dirname "$BIN")"; do
    [ -n "$dry_run" ] || mkdir -p "$place"
    work=$(mktemp -d "$place/.fleet.XXXXXX" 2>/dev/null) || continue
    printf '#!/bin/sh\n' >"$work/try" && chmod 0755 "$work/try"
    if "$work/try" 2>/dev/null; then return 0; fi
    rm -rf "$work"
  done
  work=''
  fail "no temporary folder allows programs to run: set TMPDIR to one that does"
}

main() {
  parse_flags "$@"
  case $print in
    '') ;;
    systemd) systemd_unit && return 0 ;;
    openrc) openrc_script && return 0 ;;
    defaults) defaults_file && return 0 ;;
    # The launcher of the npm package asks why this machine cannot run fleet.
    trouble) machine_trouble && return 0 ;;
    *) usage_error "--print is systemd, openrc or defaults" ;;
  esac
  need_root
  trap cleanup EXIT
  trap 'exit 130' INT
  trap 'exit 143' TERM HUP
  detect
  if [ -n "$uninstall" ]; then
    remove
    return 0
  fi
  if is_package; then
    fail "fleet is installed here as a Debian package: upgrade it with apt, or type \"apt remove fleet\" first (its data stays)"
  fi
  work_folder
  if [ -n "$dry_run" ]; then
    # Even "fleet --version" unpacks the executable, so a dry run needs a temporary cache.
    export FLEET_CACHE_DIR="$work/cache"
  elif [ ! -e "$CACHE" ]; then
    unpacked=yes
  fi
  obtain
  before=''
  if [ -x "$BIN" ]; then before=$("$BIN" --version 2>/dev/null) || before='an unknown version'; fi
  check_age
  say "System: $distribution, $arch, service manager: $init, packages: $packager."
  check_engine
  tools
  userspace_wireguard
  docker_engine
  wait_for_engine
  group
  put_executable
  sudo_path
  integrations
  service
  [ -z "$dry_run" ] || { say "Nothing was changed." && return 0; }
  warn_of_engine
  if [ -z "$before" ]; then
    say "Installed: $offered"
    # Programs such as `fleet machine add` give --yes. They join the cluster themselves and need no next steps.
    [ -z "$yes" ] || return 0
    say ""
    say "Make this machine a cluster:      fleet init --advertise-addr ADDRESS"
    say "or join it to one:                fleet join --token TOKEN MANAGER:2377"
  elif [ "$before" = "$offered" ]; then
    say "Up to date: $offered"
  else
    say "Upgraded: $before -> $offered"
  fi
}

# The last line starts the script, so an incomplete download does nothing.
main "$@"
