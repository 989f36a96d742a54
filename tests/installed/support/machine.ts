import assert from "node:assert/strict";
import { capture, must, type Output } from "@/src/adapters/lab_hosts/process.ts";
import { DROP_WRITES } from "../../support/drop_writes.ts";
import { until } from "../../support/until.ts";
import { createCgroup, maybeRemoveCgroup } from "./cgroups.ts";
import type { Firewall } from "./firewalls.ts";

const BOOT = new URL("./boot.sh", import.meta.url).pathname;
/** Long enough for any step on a machine that runs other tests, too. */
const PATIENCE_MS = 240_000;
const ENVIRONMENT = {
  PATH: "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
  HOME: "/root",
  LC_ALL: "C",
  NO_COLOR: "1",
};

export interface MachinePlace {
  readonly name: string;
  /** The last part of the address, from 10 to 99. */
  readonly number: number;
  readonly firewall: Firewall;
  /** A new folder for the machine's disk. */
  readonly folder: string;
  /** A folder that all machines see as `/mnt/nas`. */
  readonly shared: string;
  /** A process in the network namespace of the switch. */
  readonly outsidePid: number;
}

/**
 * A system container: Debian with systemd as process 1, on its own ext4 disk, with cgroup v2 only.
 * It ends with this process.
 */
export class Machine implements AsyncDisposable {
  readonly name: string;
  readonly address: string;
  readonly firewall: Firewall;
  readonly #place: MachinePlace;
  #boots = 0;
  #running: { readonly child: Deno.ChildProcess; readonly cgroup: string } | undefined;
  /** The pid of systemd while the machine runs. */
  #init: number | undefined;

  private constructor(place: MachinePlace) {
    this.#place = place;
    this.name = place.name;
    this.firewall = place.firewall;
    this.address = `192.168.66.${place.number}`;
  }

  static async create(image: string, place: MachinePlace): Promise<Machine> {
    await Deno.mkdir(`${place.folder}/root`, { recursive: true });
    await must(["cp", "--sparse=always", image, `${place.folder}/disk`], {
      timeoutMs: PATIENCE_MS,
    });
    return new Machine(place);
  }

  /** Starts the machine, and waits until systemd has started all units. */
  async powerOn(): Promise<void> {
    const { folder, name, number, outsidePid, shared } = this.#place;
    const cgroup = await createCgroup();
    const port = `${name}-${++this.#boots}`;
    const child = new Deno.Command("sh", {
      args: [
        ...["-c", 'echo $$ >"$0/cgroup.procs"; log=$1; shift; exec "$@" >"$log" 2>&1'],
        ...[cgroup, `${folder}/boot.log`, "setpriv", "--pdeathsig", "KILL"],
        ...["unshare", "--mount", "--net", "--uts", "--ipc", "--cgroup", "--pid", "--kill-child"],
        ...["sh", BOOT, folder, name, String(number), port, String(outsidePid), shared],
      ],
      env: ENVIRONMENT,
      clearEnv: true,
      stdin: "null",
    }).spawn();
    this.#running = { child, cgroup };
    let hasEnded = false;
    void child.status.then(() => hasEnded = true);
    await until(`systemd on ${name}`, async () => {
      assert(!hasEnded, `${name} does not boot: ${await Deno.readTextFile(`${folder}/boot.log`)}`);
      const init = Number(await must(["ps", "-o", "pid=", "--ppid", String(child.pid)]));
      if (await Deno.readTextFile(`/proc/${init}/comm`) !== "systemd\n") return false;
      this.#init = init;
      return /^(running|degraded)$/m.test((await this.run("systemctl is-system-running")).stdout);
    }, PATIENCE_MS);
  }

  /** Runs a shell script as root, and returns its output even if it fails. */
  run(script: string): Promise<Output> {
    assert(this.#init, `${this.name} is off`);
    const enter = ["nsenter", "--target", String(this.#init), "--all", "--root", "--wd"];
    return capture([...enter, "sh", "-ec", script], {
      env: ENVIRONMENT,
      clearEnv: true,
      timeoutMs: PATIENCE_MS,
    });
  }

  /** Runs a shell script as root, and returns its trimmed output. @throws if it fails */
  async must(script: string): Promise<string> {
    const { code, stdout, stderr } = await this.run(script);
    if (code !== 0) throw new Error(`${this.name}: ${script}: code ${code}\n${stdout}${stderr}`);
    return stdout.trim();
  }

  /** Repeats a script until it succeeds and its output matches. */
  async until(script: string, wanted: RegExp = /^/): Promise<void> {
    await until(`${this.name}: ${script}`, async () => {
      const said = await this.must(script);
      if (!wanted.test(said)) throw new Error(`it says "${said}", not ${wanted}`);
      return true;
    }, PATIENCE_MS / 2);
  }

  /** Lets systemd stop all units and end, and starts the machine again. */
  async reboot(): Promise<void> {
    await this.powerOff("reboot");
    await this.powerOn();
  }

  /** Lets systemd stop all units and end. */
  async powerOff(command: "poweroff" | "reboot" = "poweroff"): Promise<void> {
    const { child } = this.#running!;
    // The command may be killed before it ends.
    await this.run(`systemctl ${command}`);
    let hasEnded = false;
    void child.status.then(() => hasEnded = true);
    await until(`the shutdown of ${this.name}`, () => hasEnded, PATIENCE_MS);
    await this.#release();
  }

  /**
   * Stops all processes at one moment, and drops every write that has not reached the disk.
   * @param unflushed a file that is written in the last moment, so that a test can see it vanish
   */
  async cutPower(unflushed: string): Promise<void> {
    const { cgroup } = this.#running!;
    const root = `/proc/${this.#init}/root`;
    await Deno.writeTextFile(`${cgroup}/cgroup.freeze`, "1");
    await until(
      `the processes of ${this.name} to stand still`,
      async () => /^frozen 1$/m.test(await Deno.readTextFile(`${cgroup}/cgroup.events`)),
    );
    const write = 'open(my $file, ">", $ARGV[2]) or die $!; syswrite($file, "unflushed");';
    await must([
      "perl",
      "-e",
      write + DROP_WRITES,
      `${root}/`,
      await this.#loop(),
      root + unflushed,
    ]);
    await this.#kill();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#kill();
  }

  async #kill(): Promise<void> {
    if (!this.#running) return;
    try {
      this.#running.child.kill("SIGKILL");
    } catch {
      // The machine has ended by itself.
    }
    await this.#running.child.status;
    await this.#release();
  }

  /** Waits until the kernel has let go of the disk and the cgroup, so that a boot starts afresh. */
  async #release(): Promise<void> {
    const { cgroup } = this.#running!;
    this.#running = this.#init = undefined;
    await until(`the cgroup of ${this.name}`, () => maybeRemoveCgroup(cgroup), PATIENCE_MS);
    await until(`the disk of ${this.name}`, async () => await this.#loop() === "", PATIENCE_MS);
    // The kernel removes a network namespace late, and it would still answer at the address.
    const port = `${this.name}-${this.#boots}`;
    await capture([
      "nsenter",
      "-t",
      String(this.#place.outsidePid),
      "-n",
      "ip",
      "link",
      "del",
      port,
    ]);
  }

  async #loop(): Promise<string> {
    return (await must(["losetup", "-n", "-O", "NAME", "-j", `${this.#place.folder}/disk`])).trim();
  }
}
