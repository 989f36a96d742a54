import { createWebRoot, signHost } from "@/src/adapters/crypto/domain_certificate.ts";
import { proxySpec } from "@/src/features/domains/core/domains.ts";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { FleetLab } from "../lab/support/fleet_lab.ts";
import { until } from "../support/until.ts";
import { openSockets } from "../lab/support/web_sockets.ts";
import { TALK } from "../lab/support/https_load.ts";
import { loadNetworkImage, NETWORK_IMAGE } from "../lab/support/network_image.ts";
import { loadProxyImage } from "../lab/support/proxy_image.ts";
import { median, printTable } from "./figures.ts";
import { type Measured, parseWrk } from "./wrk.ts";

const ROUNDS = 5;
const SECONDS = 4;
const SOCKETS = 200;
const CHANGES = 10;
const SITE = "bench.lan";
const SERVER = (port: number) =>
  `user root; daemon on; worker_processes 1; error_log /dev/null; pid /tmp/n-${port}; events { worker_connections 1024; } http { access_log off; keepalive_requests 1000000; server { listen ${port}; location / { return 200 "ok\\n"; } } }`;

/**
 * Measures HTTPS requests through three proxies in front of the same server: fleet's proxy, and
 * manually configured HAProxy and Caddy. Then counts how many open WebSockets each proxy drops when
 * its configuration changes.
 */
export async function run(): Promise<void> {
  const lab = await FleetLab.up("bench", 2);
  try {
    await lab.form();
    await loadNetworkImage(lab.lab.hosts, ["nginx"]);
    await loadProxyImage(lab.lab.hosts);
    const flags = ["--detach", "--no-resolve-image", "--constraint", "node.hostname==h1"];
    const conf =
      `mkdir -p /var/log/nginx /var/lib/nginx /dev; echo 'root:x:0:0::/:/bin/sh' >/etc/passwd; echo 'root:x:0:' >/etc/group; echo '${
        SERVER(8000)
      }' >/c; nginx -c /c; exec sleep 100000`;
    await lab.fleet("h1", ...[
      "service",
      "create",
      ...flags,
      "--name",
      "web",
      "--domain",
      `${SITE}:8000`,
      NETWORK_IMAGE,
      "sh",
      "-c",
      conf,
    ]);
    await lab.fleet("h1", ...[
      "service",
      "create",
      ...flags,
      "--name",
      "talk",
      "--domain",
      "talk.lan:8000",
      NETWORK_IMAGE,
      "sh",
      "-c",
      TALK,
    ]);
    await lab.converged("web", 1);
    await lab.converged("talk", 1);
    const { folder } = lab.host("h1").layout;
    const root = `${folder}/root.pem`;
    await until("a certificate", async () => {
      const { code, stdout } = await lab.try("h1", "domain", "root");
      if (code === 0) await Deno.writeTextFile(root, stdout);
      return code === 0;
    });
    const peers = await startPeers(lab);
    for (const host of lab.lab.hosts) {
      const names = [SITE, "talk.lan"].map((name) => `${lab.host("h1").address} ${name}`).join(
        "\n",
      );
      await host.exec(["sh", "-c", 'printf "%s\\n" "$0" >>/etc/hosts', names]);
    }
    await requests(lab.host("h2"), [
      ["fleet's proxy", 443],
      ...peers.map(({ name, port }) => [name, port] as const),
    ]);
    await changes(lab, root, peers);
  } finally {
    await lab.down();
  }
}

interface Peer {
  readonly name: string;
  readonly port: number;
  /** Path of the root certificate that signed this proxy's certificate. */
  readonly root: string;
  /** Changes this proxy's configuration, as adding a domain would. */
  change(i: number): Promise<unknown>;
}

/**
 * Starts HAProxy and Caddy with a typical configuration: certificates, host names, and the
 * addresses of the tasks.
 */
async function startPeers(lab: FleetLab): Promise<Peer[]> {
  const h1 = lab.host("h1");
  const folder = `${h1.layout.folder}/peers`;
  await Deno.mkdir(folder, { recursive: true });
  const now = Date.now();
  const signer = createWebRoot(now);
  const root = `${folder}/root.pem`;
  await Deno.writeTextFile(root, signer.cert);
  for (const site of [SITE, "talk.lan"]) {
    const { chain, key } = signHost(signer, site, now);
    await Deno.writeTextFile(`${folder}/${site}.pem`, chain + key);
    await Deno.writeTextFile(`${folder}/${site}.crt`, chain);
    await Deno.writeTextFile(`${folder}/${site}.key`, key);
  }
  const address = async (service: string) => {
    const [task] = await lab.running(service) as unknown as {
      NetworksAttachments: { Addresses: string[] }[];
    }[];
    return task!.NetworksAttachments.at(-1)!.Addresses[0]!.split("/")[0]!;
  };
  const [web, talk] = [await address("web"), await address("talk")];
  const haproxy = (i: number) =>
    Deno.writeTextFile(
      `${folder}/haproxy.cfg`,
      `global\n  description ${i}\ndefaults\n  mode http\n  timeout connect 5s\n  timeout client 1h\n  timeout server 1h\n  timeout tunnel 1h\n` +
        `frontend f\n  bind :8443 ssl crt ${folder}/${SITE}.pem crt ${folder}/talk.lan.pem alpn h2,http/1.1\n` +
        `  http-request set-header X-Forwarded-For %[src]\n  use_backend talk if { req.hdr(host) -m beg talk.lan }\n  default_backend web\n` +
        `backend web\n  server a ${web}:8000\nbackend talk\n  server a ${talk}:8000\n`,
    );
  const site = (name: string, target: string) =>
    `https://${name}:9443 {\n  tls ${folder}/${name}.crt ${folder}/${name}.key\n  reverse_proxy ${target}:8000\n}\n`;
  const caddy = (i: number) =>
    Deno.writeTextFile(
      `${folder}/Caddyfile`,
      `{\n  auto_https off\n  admin localhost:2019\n}\n${site(SITE, web)}${
        site("talk.lan", talk)
      }http://x${i}.lan:9080 {\n  respond ok\n}\n`,
    );
  await haproxy(0);
  await caddy(0);
  const spawn = (line: string) =>
    h1.exec([
      "setsid",
      "-f",
      "/bin/sh",
      "-c",
      `HOME="$0" exec ${line} </dev/null >>"$0/log" 2>&1`,
      folder,
    ]);
  // Run HAProxy in a container, like fleet's proxy, so that both get the same share of the
  // processors.
  const files = ["-S", `${folder}/master`, "-f", `${folder}/haproxy.cfg`];
  const { code, stderr } = await h1.docker([
    ...["run", "-d", "--network", "host", "--volume", `${folder}:${folder}`],
    ...[proxySpec("").TaskTemplate!.ContainerSpec!.Image!, "haproxy", "-W", ...files],
  ]);
  if (code !== 0) throw new Error(`docker run haproxy: ${stderr}`);
  await spawn('caddy run --config "$0/Caddyfile" --adapter caddyfile');
  const reload =
    `import socket; s = socket.socket(socket.AF_UNIX); s.connect("master"); s.sendall(b"reload\\n"); s.recv(999)`;
  return [
    {
      name: "HAProxy, by hand",
      port: 8443,
      root,
      change: async (i) => {
        await haproxy(i);
        await h1.exec(["env", "-C", folder, "python3", "-c", reload]);
      },
    },
    {
      name: "Caddy, by hand",
      port: 9443,
      root,
      change: async (i) => {
        await caddy(i);
        const flags = ["--config", `${folder}/Caddyfile`, "--adapter", "caddyfile"];
        const { code, stderr } = await h1.exec([
          "env",
          `HOME=${folder}`,
          "caddy",
          "reload",
          ...flags,
        ]);
        if (code !== 0) throw new Error(`caddy reload: ${stderr}`);
      },
    },
  ];
}

async function requests(
  from: LabHost,
  ways: readonly (readonly [string, number])[],
): Promise<void> {
  const found = ways.map((): Measured[] => []);
  for (const [name, port] of ways) {
    await until(
      name,
      async () =>
        (await from.exec(["curl", "-sk", "-m", "2", `https://${SITE}:${port}/`])).stdout === "ok\n",
    );
  }
  for (let round = 0; round < ROUNDS; round++) {
    for (const [i, [, port]] of ways.entries()) {
      const { stdout, stderr } = await from.exec(
        [
          "wrk",
          "-t",
          "2",
          "-c",
          "32",
          "-d",
          `${SECONDS}s`,
          "--latency",
          `https://${SITE}:${port}/`,
        ],
        { timeoutMs: 60_000 },
      );
      found[i]!.push(parseWrk(stdout, stderr));
    }
  }
  const of = (i: number, what: keyof Measured) => median(found[i]!.map((one) => one[what]));
  printTable([
    ["requests over HTTPS", "per second", "p99", "rate, of HAProxy by hand"],
    ...ways.map(([name], i) => [
      name,
      of(i, "rate").toFixed(0),
      `${of(i, "p99").toFixed(1)} ms`,
      (of(i, "rate") / of(1, "rate")).toFixed(2),
    ]),
  ]);
}

async function changes(lab: FleetLab, root: string, peers: readonly Peer[]): Promise<void> {
  const fleet: Peer = {
    name: "fleet's proxy",
    port: 443,
    root,
    change: async (i) => {
      const domains = ["--domain", `${SITE}:8000`, "--domain", `x${i}.lan:8000`];
      await lab.fleet("h1", ...[
        "service",
        "update",
        "--detach",
        "--no-resolve-image",
        ...domains,
        "web",
      ]);
      await until(
        "the new name",
        async () =>
          (await lab.host("h2").exec([
            "curl",
            "-sk",
            "--resolve",
            `x${i}.lan:443:${lab.host("h1").address}`,
            `https://x${i}.lan/`,
          ])).stdout === "ok\n",
      );
    },
  };
  const rows: string[][] = [];
  for (const peer of [fleet, ...peers]) {
    const addresses = [`${lab.host("h1").address}:${peer.port}`];
    const sockets = await openSockets(lab.host("h2"), {
      count: SOCKETS,
      site: "talk.lan",
      root: peer.root,
      addresses,
    });
    for (let i = 1; i <= CHANGES; i++) await peer.change(i);
    const { open } = await sockets.stop();
    rows.push([peer.name, `${SOCKETS - open} of ${SOCKETS}`]);
  }
  printTable([[`after ${CHANGES} changes of the configuration`, "WebSockets cut"], ...rows]);
}
