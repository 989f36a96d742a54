import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { FleetLab } from "../lab/support/fleet_lab.ts";
import { loadNetworkImage, NETWORK_IMAGE } from "../lab/support/network_image.ts";
import { loadProxyImage } from "../lab/support/proxy_image.ts";
import { until } from "../support/until.ts";
import { median, printTable } from "./figures.ts";
import { parseWrk } from "./wrk.ts";

const ROUNDS = 5;
const SECONDS = 2;
const LARGE_BYTES = 8 * 2 ** 20;
const TICKS_PER_SECOND = 100;

const NGINX = `mkdir -p /var/log/nginx /var/lib/nginx
echo 'root:x:0:0::/:/bin/sh' >/etc/passwd
echo 'root:x:0:' >/etc/group
dd if=/dev/zero of=/www/large bs=${LARGE_BYTES} count=1
echo 'user root; daemon off; error_log /dev/null; pid /tmp/n; events {}
http { access_log off; keepalive_requests 1000000; server {
  listen 8000; root /www; location = / { return 200 ok; } } }' >/c
exec nginx -c /c`;

/** The processor time of the host's HAProxy and wireguard-go processes, in ticks. */
const TICKS = `for stat in $(grep -lE '^[0-9]+ \\((haproxy|wireguard-go)\\)' /proc/[0-9]*/stat); do
  [ "$(readlink \${stat%stat}ns/net)" = "$(readlink /proc/self/ns/net)" ] && cat $stat
done 2>/dev/null | awk '{ sum += $14 + $15 } END { print sum + 0 }'`;

interface Figures {
  readonly rate: number;
  readonly p99Ms: number;
  readonly microsPerRequest: number;
  readonly singleMs: number;
  readonly connections: number;
  readonly gbits: number;
  readonly secondsPerGiB: number;
}

interface Way {
  readonly name: string;
  readonly site: string;
  readonly rounds: Figures[];
}

const way = (name: string, site: string): Way => ({ name, site, rounds: [] });

/**
 * Measures HTTPS requests to the proxy on h1, for a task on h2. An addition gives the same proxy the
 * clear way of 0.7.0, and the ways take turns.
 */
export async function run(): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const lab = stack.adopt(await FleetLab.up("bench-encryption", 2), (lab) => lab.down());
  await deploy(lab);
  const plain = [way("in clear", "clear.lan"), way("TLS", "tls.lan")];
  const tunnelled = [way("WireGuard", "clear.lan"), way("TLS in WireGuard", "tls.lan")];
  for (let round = 0; round < ROUNDS; round++) {
    for (const one of plain) one.rounds.push(await measure(lab, one.site));
    await lab.fleet("h1", "network", "wireguard", "on");
    await untilMtu(lab, 1370);
    for (const one of tunnelled) one.rounds.push(await measure(lab, one.site));
    await lab.fleet("h1", "network", "wireguard", "off", "--yes");
    await untilMtu(lab, 1450);
  }
  const columns: readonly (readonly [string, keyof Figures, number])[] = [
    ["requests/s", "rate", 0],
    ["p99, ms", "p99Ms", 1],
    ["CPU/request, µs", "microsPerRequest", 0],
    ["one client, ms", "singleMs", 2],
    ["new connections/s", "connections", 0],
    ["Gbit/s", "gbits", 2],
    ["CPU/GiB, s", "secondsPerGiB", 1],
  ];
  printTable([
    ["between the nodes", ...columns.map(([title]) => title)],
    ...[...plain, ...tunnelled].map(({ name, rounds }) => [
      name,
      ...columns.map(([, key, digits]) => median(rounds.map((one) => one[key])).toFixed(digits)),
    ]),
  ]);
}

async function deploy(lab: FleetLab): Promise<void> {
  const h1 = lab.host("h1");
  await lab.form();
  await loadNetworkImage([lab.host("h2")], ["nginx"]);
  await loadProxyImage(lab.lab.hosts);
  await lab.fleet(
    "h1",
    ...["service", "create", "--quiet", "--no-resolve-image", "--name", "web"],
    ...["--constraint", "node.hostname==h2", "--domain", "tls.lan:8000"],
    ...["--domain", "clear.lan:8000", NETWORK_IMAGE, "sh", "-c", NGINX],
  );
  await h1.exec(["sh", "-c", "echo 127.0.0.1 tls.lan clear.lan >>/etc/hosts"]);
  await untilServed(h1, "tls.lan");
  const [task] = await lab.containers("web");
  const format = "{{.NetworkSettings.Networks.ingress.IPAddress}}";
  const address = (await lab.host("h2").docker(["inspect", "-f", format, task!.id])).stdout.trim();
  const file = `${h1.layout.folder}/clear.cfg`;
  await Deno.writeTextFile(
    file,
    "frontend https\n  use_backend clear if { req.hdr(host) -m str clear.lan }\n" +
      `backend clear\n  retry-on conn-failure\n  server web ${address}:8000\n`,
  );
  await lab.fleet("h1", "domain", "set", "--config", file);
  await until("the clear way", async () => {
    await untilServed(h1, "clear.lan");
    return (await h1.exec(["ss", "-Htn", "dst", address])).stdout !== "";
  });
}

function untilServed(host: LabHost, site: string): Promise<unknown> {
  const curl = ["curl", "-sk", "--noproxy", "*", "-m", "2", `https://${site}/`];
  return until(site, async () => (await host.exec(curl)).stdout === "ok", 90_000, 250);
}

async function untilMtu(lab: FleetLab, mtu: number): Promise<void> {
  for (const host of lab.lab.hosts) {
    const read = () => host.exec(["sh", "-c", "cat /sys/class/net/flx-*/mtu"]);
    await until(`an MTU of ${mtu}`, async () => Number((await read()).stdout) === mtu);
  }
}

async function measure(lab: FleetLab, site: string): Promise<Figures> {
  await untilServed(lab.host("h1"), site);
  const url = `https://${site}/`;
  const many = await load(lab, "-c", "32", url);
  const single = await load(lab, "-c", "1", url);
  const fresh = await load(lab, "-c", "8", "-H", "Connection: close", url);
  const large = await load(lab, "-c", "2", `${url}large`);
  const bytesPerSecond = large.bytes / SECONDS;
  return {
    rate: many.rate,
    p99Ms: many.p99,
    microsPerRequest: many.cpuSeconds * 1e6 / (many.rate * SECONDS),
    singleMs: 1000 / single.rate,
    connections: fresh.rate,
    gbits: bytesPerSecond * 8 / 1e9,
    secondsPerGiB: large.cpuSeconds / (large.bytes / 2 ** 30),
  };
}

const UNITS: Readonly<Record<string, number>> = { "": 1, K: 2 ** 10, M: 2 ** 20, G: 2 ** 30 };

async function load(lab: FleetLab, ...args: string[]) {
  const before = await cpuSeconds(lab);
  const wrk = ["wrk", "-t", "1", "-d", `${SECONDS}s`, "--timeout", "10s", "--latency", ...args];
  const { stdout, stderr } = await lab.host("h1").exec(wrk, { timeoutMs: 60_000 });
  if (stdout.includes("Non-2xx")) throw new Error(stdout);
  const [, amount, unit = ""] = /([\d.]+)([KMG]?)B read/.exec(stdout) ?? [];
  return {
    ...parseWrk(stdout, stderr),
    bytes: Number(amount) * UNITS[unit]!,
    cpuSeconds: await cpuSeconds(lab) - before,
  };
}

async function cpuSeconds(lab: FleetLab): Promise<number> {
  let ticks = 0;
  for (const host of lab.lab.hosts) ticks += Number((await host.exec(["sh", "-c", TICKS])).stdout);
  return ticks / TICKS_PER_SECOND;
}
