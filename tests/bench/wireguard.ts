import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { must, until } from "@/src/adapters/lab_hosts/process.ts";
import { FleetLab } from "../lab/support/fleet_lab.ts";
import { median, percentile, printTable } from "./figures.ts";
import { clientOf, deployOnFleet, gbits, IPERF_PORT, outputOf, serveOnHost } from "./network.ts";

const ROUNDS = 16;
const STREAM_S = 1;
const BY_HAND = "172.29.0";

/**
 * Measures one TCP stream between containers over fleet's WireGuard, beside a tunnel that is set up
 * by hand between the same hosts. The paths take turns, and are compared within each round.
 */
export async function run(): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const lab = stack.adopt(await FleetLab.up("bench-wireguard", 2), (lab) => lab.down());
  await deployOnFleet(lab);
  await lab.fleet("h1", "network", "wireguard", "on");
  await connectByHand(lab.lab.hosts);
  await serveOnHost(lab.lab, stack);
  const onHost = (script: string) => lab.host("h2").exec(["sh", "-c", script]);
  const inTask = await clientOf(lab.lab);
  await until(
    "the tunnel's MTU",
    async () => Number((await inTask("cat /sys/class/net/eth0/mtu")).stdout) === 1370,
  );
  const { Addr, Driver } = await lab.get<{ Addr: string; Driver: string }>(
    "h1",
    "/fleet/self/wireguard",
  );
  const paths = [
    { name: "by hand, between hosts", server: `${BY_HAND}.1`, exec: onHost },
    { name: "fleet, between hosts", server: Addr, exec: onHost },
    { name: "fleet, between containers", server: "tasks.server", exec: inTask },
    { name: "fleet, by virtual address", server: "server", exec: inTask },
  ].map((path) => ({ ...path, rates: [] as number[] }));
  for (let round = 0; round < ROUNDS; round++) {
    for (const path of round % 2 === 0 ? paths : paths.toReversed()) {
      const stream = `iperf3 -c ${path.server} -p ${IPERF_PORT} -t ${STREAM_S} -J`;
      path.rates.push(gbits(await outputOf(path, stream)));
    }
  }
  printTable([
    [Driver, "TCP", "of the first", "quartiles"],
    ...paths.map(({ name, rates }) => {
      const ratios = rates.map((rate, round) => rate / paths[0]!.rates[round]!);
      const quartiles = [0.25, 0.75].map((share) => percentile(ratios, share).toFixed(2));
      return [
        name,
        `${median(rates).toFixed(2)} Gbit/s`,
        median(ratios).toFixed(2),
        quartiles.join(" to "),
      ];
    }),
  ]);
}

async function connectByHand(hosts: readonly LabHost[]): Promise<void> {
  const keys = await Promise.all(hosts.map(() => must(["wg", "genkey"])));
  for (const [i, host] of hosts.entries()) {
    const peer = (await must(["wg", "pubkey"], { stdin: keys[1 - i]! })).trim();
    const script = `ip link add wg0 type wireguard || setsid -w wireguard-go wg0
      wg set wg0 private-key /dev/stdin listen-port 51820 \\
        peer ${peer} endpoint ${hosts[1 - i]!.address}:51820 allowed-ips ${BY_HAND}.0/24
      ip addr add ${BY_HAND}.${i + 1}/24 dev wg0
      ip link set wg0 mtu 1420 up`;
    const { code, stderr } = await host.exec(["sh", "-ec", script], { stdin: keys[i]! });
    if (code !== 0) throw new Error(stderr);
  }
}
