import { withFileLock } from "@/src/adapters/lab_hosts/lock.ts";
import { capture, type Output } from "@/src/adapters/lab_hosts/process.ts";
import { fromRoot } from "@/scripts/run.ts";

/** The base system, kept between runs; debootstrap takes about half a minute to create it. */
const BASE = fromRoot("dist/cache/debian-bookworm");
const DEBOOTSTRAP_TIMEOUT_MS = 300_000;
const COMMAND_TIMEOUT_MS = 180_000;
const ENVIRONMENT = {
  PATH: "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
  HOME: "/root",
  LC_ALL: "C",
};

/**
 * A machine with Debian's minimal system, curl and CA certificates. It is a chroot whose changes
 * are kept in a separate folder. When a command ends, all processes that the command started end,
 * too.
 */
export class DebianMachine {
  private constructor(readonly folder: string) {}

  static async create(): Promise<DebianMachine> {
    await debianBase();
    const folder = await Deno.makeTempDir({ dir: fromRoot("dist"), prefix: "machine-" });
    for (const part of ["upper", "work", "root"]) await Deno.mkdir(`${folder}/${part}`);
    return new DebianMachine(folder);
  }

  /** Runs a shell script in the machine and returns its output, even if the script fails. */
  async run(script: string, env: Readonly<Record<string, string>> = {}): Promise<Output> {
    return await capture(this.#argv(), {
      env: { ...ENVIRONMENT, SCRIPT: script, ...env },
      clearEnv: true,
      timeoutMs: COMMAND_TIMEOUT_MS,
    });
  }

  /**
   * Starts a shell script in the machine, using the network namespace `place.namespace`. The script
   * sees `place.engineSocket` as /run/docker.sock. Killing the returned process ends the script.
   */
  start(
    script: string,
    place: { readonly namespace: string; readonly name: string; readonly engineSocket: string },
  ): Deno.ChildProcess {
    const [command, ...args] = this.#argv(place);
    return new Deno.Command(command!, {
      args,
      env: { ...ENVIRONMENT, SCRIPT: script },
      clearEnv: true,
      stdin: "null",
      stdout: "null",
      stderr: "null",
    }).spawn();
  }

  #argv(place?: { namespace: string; name: string; engineSocket: string }): string[] {
    const { folder } = this;
    const there = place && `mount -t sysfs sysfs ${folder}/root/sys
      touch ${folder}/root/run/docker.sock
      mount --bind ${place.engineSocket} ${folder}/root/run/docker.sock
      printf '%s' ${place.name} >/proc/sys/kernel/hostname
      echo 127.0.0.1 localhost ${place.name} >${folder}/root/etc/hosts
      echo nameserver 127.0.0.1 >${folder}/root/etc/resolv.conf`;
    // Give the script its own mount and pid namespace. Its mounts and processes then end with the
    // script.
    const enter = `set -e
      mount --make-rprivate /
      mount -t overlay overlay -o lowerdir=${BASE},upperdir=${folder}/upper,workdir=${folder}/work ${folder}/root
      mount -t proc proc ${folder}/root/proc
      mount -t tmpfs tmpfs ${folder}/root/run
      mount --rbind /dev ${folder}/root/dev
      ${there ?? `cat /etc/resolv.conf > ${folder}/root/etc/resolv.conf`}
      exec chroot ${folder}/root /bin/sh -c "$SCRIPT"`;
    return [
      ...(place ? ["nsenter", `--net=/run/netns/${place.namespace}`] : []),
      ...["unshare", "--mount", "--pid", ...(place ? ["--uts"] : []), "--fork", "--kill-child"],
      ...["/bin/sh", "-c", enter],
    ];
  }

  /** Returns the host path of a file that was created or changed inside the machine. */
  path(inside: string): string {
    return `${this.folder}/upper${inside}`;
  }

  async remove(): Promise<void> {
    await Deno.remove(this.folder, { recursive: true });
  }
}

/**
 * Creates the base system if it does not exist. Several test files can run at once, so a lock lets
 * only one of them do the work.
 */
async function debianBase(): Promise<void> {
  await Deno.mkdir(fromRoot("dist/cache"), { recursive: true });
  await withFileLock(`${BASE}.lock`, "debootstrap", DEBOOTSTRAP_TIMEOUT_MS, makeBase);
}

async function makeBase(): Promise<void> {
  const complete = `${BASE}.complete`;
  if (await Deno.stat(complete).then(() => true, () => false)) return;
  await Deno.remove(BASE, { recursive: true }).catch(() => {});
  await Deno.mkdir(BASE, { recursive: true });
  // debootstrap mounts /proc in the folder. Run it in its own mount and pid namespace, so that the
  // mount ends with the command, and removing the folder cannot affect anything else.
  const made = await capture(
    [
      ...["unshare", "--mount", "--pid", "--fork", "--kill-child"],
      ...["debootstrap", "--variant=minbase", "--include=ca-certificates,curl", "bookworm", BASE],
    ],
    { timeoutMs: DEBOOTSTRAP_TIMEOUT_MS },
  );
  if (made.code !== 0) {
    throw new Error(`debootstrap failed: ${made.stdout.slice(-500)}${made.stderr}`);
  }
  await Deno.writeTextFile(complete, "");
}
