import { must } from "@/src/adapters/lab_hosts/process.ts";
import { WHOLE_ANSWER_HEADER } from "@/src/model/whole_answer.ts";
import { BINARY } from "../../lab/support/fleet_lab.ts";
import { leanImage } from "./lean_image.ts";
import type { VirtualMachine } from "./virtual_machine.ts";
import { type VmLab, withVms } from "./vm_lab.ts";
import { VM_PREFIX } from "./vm_network.ts";
import { waiting } from "./waiting.ts";

/**
 * Time limit for a wait. It is long, because an emulated machine on a busy host can take minutes to
 * do what normally takes a second.
 */
export const PATIENCE_MS = 300_000;
/** A container image with only a static busybox, as /busybox and /bin/sh. */
export const IMAGE = "box:1";

/**
 * A command that sends a GET request to the agent's socket. Starting `fleet` instead would take
 * seconds on an emulated machine.
 */
export const api = (path: string) =>
  `curl -sf -H ${WHOLE_ANSWER_HEADER}:true --unix-socket /run/fleet/fleet.sock 'http://fleet${path}'`;
const ENGINE_ANSWERS = "curl -sf --unix-socket /run/docker.sock http://engine/_ping";
export const INFO = api("/fleet/info");
/**
 * Docker's client, connected to the agent. On an emulated machine, it starts faster than `fleet`.
 */
export const CLIENT = "docker -H unix:///run/fleet/fleet.sock";

/** Path of the agent's log, which covers the time since the machine booted. */
export const AGENT_LOG = "/run/agent.log";
const AGENT_PID = "/run/agent.pid";

export function startAgent(machine: VirtualMachine, flags = ""): Promise<string> {
  return machine.must(
    `setsid fleet agent ${flags} >>${AGENT_LOG} 2>&1 & echo $! >${AGENT_PID}`,
  );
}

/**
 * Stops the agent with SIGTERM, as a service manager does, and waits until its process has ended.
 */
export function stopAgent(machine: VirtualMachine): Promise<string> {
  return machine.must(
    `pid=$(cat ${AGENT_PID}); kill $pid; while [ -e /proc/$pid ]; do sleep 0.1; done`,
    { timeoutMs: PATIENCE_MS },
  );
}

/**
 * Runs `use` with two machines that are not in a cluster yet. Each has a ready engine and the
 * compiled executable.
 */
export async function withEngines(
  use: (lab: VmLab, vm1: VirtualMachine, vm2: VirtualMachine) => Promise<void>,
): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const folder = await Deno.makeTempDir({ prefix: `${VM_PREFIX}${Deno.pid}-` });
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  await Deno.copyFile(BINARY, `${folder}/fleet`);
  // Unpack the executable once on the host, into a shared folder. Each emulated machine would need
  // half a minute to unpack it.
  await must([BINARY, "--version"]);
  await must([
    "sh",
    "-c",
    // Health checks run their commands with /bin/sh, so the image must include a shell.
    `chmod +x ${folder}/fleet; mkdir -p ${folder}/root/bin; cp "$(command -v busybox)" ${folder}/root/busybox;
     ln -s ../busybox ${folder}/root/bin/sh; tar -C ${folder}/root -cf ${folder}/image.tar .`,
  ]);
  await withVms({ count: 2, share: folder, memoryMb: 2048, image: leanImage }, async (lab) => {
    const [vm1, vm2] = lab.machines as [VirtualMachine, VirtualMachine];
    await Promise.all([vm1, vm2].map(async (machine) => {
      await machine.must("cp /mnt/host/fleet /usr/local/bin/fleet");
      // The engine waits only some seconds for a containerd that it has started itself.
      await machine.must("setsid containerd >/run/containerd.log 2>&1 &");
      await machine.until("[ -S /run/containerd/containerd.sock ]", PATIENCE_MS);
      await machine.must(
        "setsid sh -c 'dockerd --log-level warn; touch /run/ended' >/run/dockerd.log 2>&1 &",
      );
      await machine.until(`${ENGINE_ANSWERS} || [ -e /run/ended ]`, PATIENCE_MS);
      await machine.must(`${ENGINE_ANSWERS} || { cat /run/dockerd.log; exit 1; }`);
      console.log(
        `    ${machine.name}: a ready engine ${machine.sincePowerOn().toFixed(1)} s after power-on`,
      );
      await machine.must(`docker import /mnt/host/image.tar ${IMAGE}`, { timeoutMs: PATIENCE_MS });
    }));
    await use(lab, vm1, vm2);
  });
}

/** Starts both agents, and forms a cluster with `vm1` as its manager. */
export async function formCluster(vm1: VirtualMachine, vm2: VirtualMachine): Promise<void> {
  await Promise.all([vm1, vm2].map(async (machine) => {
    await startAgent(machine);
    await waiting(`${machine.name}: the agent answers`, async () => {
      await machine.until(
        `${api("/fleet/ping")} || ! [ -e /proc/$(cat ${AGENT_PID}) ]`,
        PATIENCE_MS,
      );
      await machine.must(`${api("/fleet/ping")} || { cat ${AGENT_LOG}; exit 1; }`);
    });
  }));
  await waiting(
    "vm1: fleet init",
    () => vm1.must(`fleet init --advertise-addr ${vm1.address}`, { timeoutMs: PATIENCE_MS }),
  );
  const token = (await vm1.must("fleet join-token -q worker", { timeoutMs: PATIENCE_MS })).trim();
  await waiting(
    "vm2: fleet join",
    () => vm2.must(`fleet join --token ${token} ${vm1.address}:2377`, { timeoutMs: PATIENCE_MS }),
  );
}

/** Runs `use` with two machines that form a cluster; `vm1` is the manager. */
export async function withVmCluster(
  use: (lab: VmLab, vm1: VirtualMachine, vm2: VirtualMachine) => Promise<void>,
): Promise<void> {
  await withEngines(async (lab, vm1, vm2) => {
    await formCluster(vm1, vm2);
    await use(lab, vm1, vm2);
  });
}

export type Step = (name: string, run: () => Promise<void>) => Promise<void>;

/** Steps that depend on each other: after a failed step, the rest is skipped. */
export function dependentSteps(t: Deno.TestContext): Step {
  let failed = false;
  return async (name, run) => {
    if (failed) return;
    failed = !await t.step(name, () => waiting(name, run));
  };
}

interface TaskJson {
  readonly DesiredState: string;
  readonly Status: { readonly State: string };
  readonly NetworksAttachments?: readonly {
    readonly Network?: { readonly Spec?: { readonly Name?: string } };
    readonly Addresses?: readonly string[];
  }[];
}

/**
 * The sorted addresses of the service's tasks on a network. Tasks that do not run, or that are
 * being stopped, are left out.
 */
export async function addressesOf(
  manager: VirtualMachine,
  service: string,
  network: string,
): Promise<string[]> {
  const filters = encodeURIComponent(JSON.stringify({ service: [service] }));
  const tasks = JSON.parse(
    await manager.must(api(`/v1.41/tasks?filters=${filters}`)),
  ) as TaskJson[];
  return tasks.filter(({ DesiredState, Status }) =>
    DesiredState === "running" && Status.State === "running"
  ).flatMap(({ NetworksAttachments = [] }) =>
    NetworksAttachments.filter(({ Network }) => Network?.Spec?.Name === network)
      .flatMap(({ Addresses = [] }) => Addresses.map((address) => address.split("/")[0]!))
  ).sort();
}
