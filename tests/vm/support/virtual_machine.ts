import { killTree, must, type Output, until } from "@/src/adapters/lab_hosts/process.ts";
import { Channels } from "./channels.ts";
import { channelName, CHANNELS, type SystemImage } from "./system_image.ts";
import { VM_PREFIX, type VmNetwork } from "./vm_network.ts";

export interface VirtualMachineOptions {
  readonly name: string;
  readonly image: SystemImage;
  readonly network: VmNetwork;
  /** The machine's number in its network, 1 to 250. */
  readonly index: number;
  /** A folder that the machine sees as /mnt/host, read-only. */
  readonly share: string;
  readonly memoryMb?: number;
  /** Number of processors; 1 by default. */
  readonly processors?: number;
}

const DISK_BYTES = 6 * 1024 ** 3;
const BOOT_TIMEOUT_MS = 180_000;
const COMMAND_TIMEOUT_MS = 180_000;
/**
 * A CPU model with AES instructions, but without AVX and fast string instructions. QEMU emulates
 * these two slowly, and programs would use them if they were available.
 */
const PROCESSOR = "Westmere";
/**
 * Turns off the kernel's security protections, because in a test they only cost time. For example,
 * ASLR makes QEMU translate a program's code again on every start.
 */
const FAST_KERNEL = "mitigations=off init_on_alloc=0 norandmaps";

/**
 * A machine with a standard Debian kernel, which has features that the host's kernel may lack
 * (IPVS, ESP, dummy devices). The machine is emulated in software, and about ten times slower than
 * the host. If it has a disk, the disk keeps its data after a power cut.
 */
export class VirtualMachine {
  readonly name: string;
  readonly address: string;
  readonly #options: VirtualMachineOptions;
  readonly #folder: string;
  readonly #channels: Channels;
  #process: Deno.ChildProcess | undefined;
  #poweredOnAt = 0;

  private constructor(options: VirtualMachineOptions, folder: string) {
    this.name = options.name;
    this.address = options.network.address(options.index);
    this.#options = options;
    this.#folder = folder;
    this.#channels = new Channels(this.name);
  }

  static async create(options: VirtualMachineOptions): Promise<VirtualMachine> {
    const folder = await Deno.makeTempDir({ prefix: `${VM_PREFIX}${Deno.pid}-` });
    await using stack = new AsyncDisposableStack();
    stack.defer(() => Deno.remove(folder, { recursive: true }));
    if (options.image.disk) await makeDisk(`${folder}/disk`);
    const machine = new VirtualMachine(options, folder);
    // End the machine's process if `powerOn` fails.
    stack.defer(() => machine.powerOff());
    await machine.powerOn();
    stack.move();
    return machine;
  }

  /**
   * Boots the machine. Resolves when the machine can run scripts; its services may still be
   * starting.
   */
  async powerOn(): Promise<void> {
    const { image, network, index, share, memoryMb = 1536, processors = 1 } = this.#options;
    const tap = await network.plug(index);
    const folder = this.#folder;
    const shared = (path: string, tag: string) => [
      "-virtfs",
      `local,path=${path},mount_tag=${tag},security_model=none,readonly=on,multidevs=remap`,
    ];
    const channels = Array.from({ length: CHANNELS }, (_, i) => channelName(i)).flatMap((name) => [
      ...["-chardev", `socket,id=${name},path=${folder}/${name},server=on,wait=off`],
      ...["-device", `virtserialport,chardev=${name},name=${name}`],
    ]);
    const settings = `${FAST_KERNEL} ${image.kernelArguments ?? ""}`;
    const qemu = [
      ...["qemu-system-x86_64", "-accel", "tcg,thread=multi"],
      ...["-cpu", PROCESSOR, "-smp", `${processors}`],
      ...["-m", `${memoryMb}`, "-display", "none", "-nodefaults", "-no-user-config"],
      ...["-serial", `file:${folder}/console`, "-kernel", image.kernel, "-initrd", image.initrd],
      ...["-append", `console=ttyS0 panic=1 quiet ${settings} systemd.hostname=${this.name}`],
      ...(image.disk ? ["-drive", `file=${folder}/disk,if=virtio,format=raw,cache=unsafe`] : []),
      ...shared(image.root, "root"),
      ...shared(image.modules, "modules"),
      ...shared(share, "host"),
      ...["-netdev", `tap,id=net0,ifname=${tap},script=no,downscript=no`],
      ...["-device", `virtio-net-pci,netdev=net0,mac=${network.mac(index)}`],
      ...["-device", "virtio-rng-pci", "-device", "virtio-serial-pci", ...channels],
    ];
    this.#poweredOnAt = performance.now();
    // The shell kills the virtual machine when this process closes the pipe or dies.
    this.#process = new Deno.Command("sh", {
      args: ["-c", '"$@" </dev/null & read -r _; kill -9 $!; wait', "sh", ...network.enter(qemu)],
      stdin: "piped",
      stdout: "null",
      stderr: "inherit",
    }).spawn();
    for (let i = 0; i < CHANNELS; i++) {
      const path = `${folder}/${channelName(i)}`;
      // QEMU creates the socket's file a moment before it listens.
      await until(`${this.name}: started`, async () => {
        const connection = await Deno.connect({ transport: "unix", path }).catch(() => undefined);
        if (connection) this.#channels.add(connection);
        return connection !== undefined;
      }, 20_000);
    }
    const set = await this.run(
      `ip link set eth0 up 2>/dev/null || { ip link set "$(ls /sys/class/net | grep -m1 '^en')" name eth0 && ip link set eth0 up; }
       ip address add ${this.address}/24 dev eth0 && ip route add default via ${network.gateway}`,
      { timeoutMs: BOOT_TIMEOUT_MS },
    );
    if (set.code !== 0) throw new Error(`${this.name}: no network: ${set.stderr}`);
  }

  /** Lets systemd shut the machine down, and starts it again. */
  async reboot(): Promise<void> {
    // The answer can get lost in the shutdown.
    await this.run("systemctl poweroff", { timeoutMs: 30_000 }).catch(() => {});
    const isOff = async () => (await this.console()).includes("reboot: Power down");
    await until(`${this.name}: shut down`, isOff, BOOT_TIMEOUT_MS);
    await this.powerOff();
    await this.powerOn();
  }

  /** Seconds since the machine was powered on. */
  sincePowerOn(): number {
    return (performance.now() - this.#poweredOnAt) / 1000;
  }

  /** Simulates a power cut: nothing more is written to disk. */
  async powerOff(): Promise<void> {
    this.#channels.close();
    const process = this.#process;
    this.#process = undefined;
    if (!process) return;
    killTree(process.pid);
    await process.stdin.close().catch(() => {});
    await process.status;
    await this.#options.network.unplug(this.#options.index);
    for (let i = 0; i < CHANNELS; i++) {
      await Deno.remove(`${this.#folder}/${channelName(i)}`).catch(() => {});
    }
  }

  /**
   * Runs a shell script as root. Does not throw if the script fails. At most four scripts run at
   * the same time; others wait.
   */
  async run(script: string, options: { timeoutMs?: number } = {}): Promise<Output> {
    return await this.#channels.run(script, options.timeoutMs ?? COMMAND_TIMEOUT_MS);
  }

  /** Runs a script and returns its output. Throws if the script fails. */
  async must(script: string, options: { timeoutMs?: number } = {}): Promise<string> {
    const { code, stdout, stderr } = await this.run(script, options);
    if (code === 0) return stdout;
    throw new Error(`${this.name}: ${script}: exit code ${code}: ${stdout}${stderr}`);
  }

  /** Repeats a script until it succeeds. The loop runs in the machine. */
  async until(script: string, timeoutMs = 60_000): Promise<void> {
    const { code, stdout, stderr } = await this.run(
      `i=0; until { ${script}\n} >/run/until.$$ 2>&1; do
         i=$((i + 1)); [ $i -lt ${Math.ceil(timeoutMs / 200)} ] || { cat /run/until.$$; exit 1; }
         sleep 0.2
       done`,
      { timeoutMs: timeoutMs * 2 },
    );
    if (code !== 0) throw new Error(`${this.name}: never true: ${script}: ${stdout}${stderr}`);
  }

  /** The output on the serial console, such as the kernel's messages. */
  async console(): Promise<string> {
    return await Deno.readTextFile(`${this.#folder}/console`);
  }

  async remove(): Promise<void> {
    await this.powerOff();
    await Deno.remove(this.#folder, { recursive: true });
  }
}

async function makeDisk(path: string): Promise<void> {
  const disk = await Deno.create(path);
  await disk.truncate(DISK_BYTES);
  disk.close();
  // Use ext4, whose journal keeps the engine's database from being corrupted by a power cut.
  await must(["mkfs.ext4", "-q", path]);
}
