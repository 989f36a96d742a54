import { outages, outageText } from "../lab/support/outage.ts";
import type { VirtualMachine } from "../vm/support/virtual_machine.ts";
import { CLIENT, formCluster, IMAGE, PATIENCE_MS, withEngines } from "../vm/support/vm_cluster.ts";
import type { VmLab } from "../vm/support/vm_lab.ts";
import { printTable } from "./figures.ts";

const ROUNDS = 3;
const WATCH_MS = 10_000;
const ANSWER_MS = 3_000;
const patient = { timeoutMs: PATIENCE_MS };
const SERVE = "/busybox sh -c '/busybox hostname >/index.html; exec /busybox httpd -f -p 80 -h /'";

/**
 * Measures for how long requests to a published port fail after the other of two machines has lost
 * power. The machines are emulated, because Docker Swarm's mesh needs a kernel with IPVS.
 */
export async function run(): Promise<void> {
  const rows = [["requests fail after the loss of", "the worker", "the only manager"]];
  await withEngines(async (lab, vm1, vm2) => {
    await formCluster(vm1, vm2);
    rows.push(["fleet", ...await measure(lab, CLIENT)]);
  });
  await withEngines(async (lab, vm1, vm2) => {
    await vm1.must(`docker swarm init --advertise-addr ${vm1.address}`, patient);
    const token = (await vm1.must("docker swarm join-token -q worker", patient)).trim();
    await vm2.must(`docker swarm join --token ${token} ${vm1.address}:2377`, patient);
    rows.push(["Docker Swarm", ...await measure(lab, "docker")]);
  });
  printTable(rows);
}

async function measure({ machines, network }: VmLab, client: string): Promise<string[]> {
  const [manager, worker] = machines as [VirtualMachine, VirtualMachine];
  await manager.must(
    `${client} service create --detach --no-resolve-image --name web --mode global \
     --publish 8080:80 --stop-grace-period 0s ${IMAGE} ${SERVE}`,
    patient,
  );
  const lose = async (cable: string, survivor: VirtualMachine) => {
    const target = `${survivor.address}:8080`;
    const tasks = `for i in 1 2 3 4; do curl -sf -m 2 http://${target}/; done | sort -u | wc -l`;
    await network.must(`until [ "$(${tasks})" = 2 ]; do sleep 1; done`, patient);
    const [ms = 0] = await outages({
      enter: (argv) => network.enter(argv),
      targets: [target],
      // The survivor cannot tell a pulled cable from a power cut.
      strike: () => network.must(`ip link set ${cable} nomaster`),
      watchMs: WATCH_MS,
      answerMs: ANSWER_MS,
    });
    await network.must(`ip link set ${cable} master cable`);
    const text = outageText(ms, WATCH_MS);
    console.log(`    requests to ${survivor.name} failed for ${text}`);
    return text;
  };
  const times: [string[], string[]] = [[], []];
  for (let round = 0; round < ROUNDS; round++) {
    times[0].push(await lose("tap2", manager));
    times[1].push(await lose("tap1", worker));
  }
  return times.map((texts) => texts.join(", "));
}
