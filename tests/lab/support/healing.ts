/**
 * Random faults on two workers whose only manager is off, under steady clients. After each step all
 * clients must get answers again, by themselves or after the cure that `fleet doctor` names.
 */
import assert from "node:assert/strict";
import type { Finding } from "@/cli/doctor/findings.ts";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { SeededRandom } from "@/src/base/random.ts";
import { until } from "../../support/until.ts";
import { doctorSays, followAdvice } from "./doctor_advice.ts";
import { type FleetLab, withFleetLab } from "./fleet_lab.ts";
import { loadNetworkImage, NETWORK_IMAGE } from "./network_image.ts";
import { SteadyClients, type Target } from "./steady_clients.ts";

const WORKERS = ["h2", "h3"];
/** Enough answers in a row to have met every task. */
const IN_ROW = 10;
/** A rebooted node waits 10 s for a manager, an audit comes every 10 s, and restarts back off. */
const RECOVERY_MS = 75_000;

/** A UDP server for Perl without modules. It sends back `answer`, a Perl expression. */
export const udpServer = (port: number, answer = "$text"): string[] => [
  "perl",
  "-e",
  `socket(S, 2, 2, 0); bind(S, pack("Sna4x8", 2, ${port}, "")) or die; ` +
  `while ($from = recv(S, $text, 512, 0)) { send(S, ${answer}, 0, $from) }`,
];

const HTTPD = "echo ok >/www/index.html; exec httpd -f -p 80 -h /www";

/** A service of a compose file, on the test image. */
export const composeService = (command: readonly string[], more: object): object => ({
  image: NETWORK_IMAGE,
  command: command.map((word) => word.replaceAll("$", "$$$$")),
  restart: "unless-stopped",
  stop_grace_period: "1s",
  ...more,
});

function composeFile(outside: string, floating: string): object {
  const on = (host: string) => ({ placement: { constraints: [`node.hostname==${host}`] } });
  const both = { mode: "global", placement: { constraints: ["node.role==worker"] } };
  const fetches = (name: string, url: string) =>
    `printf '#!/bin/sh\\necho; exec curl -s -m 1 ${url}\\n' >/www/cgi-bin/${name}; `;
  const web = "busybox mkdir -p /www/cgi-bin; " + fetches("db", "http://db/") +
    fetches("out", `http://${outside}:8000/`) + `busybox chmod +x /www/cgi-bin/*; ${HTTPD}`;
  return {
    services: {
      db: composeService(["sh", "-c", HTTPD], { volumes: ["rows:/www"], deploy: on("h3") }),
      web: composeService(["sh", "-c", web], {
        ports: ["8080:80"],
        depends_on: ["db"],
        deploy: both,
      }),
      vpn: composeService(udpServer(7000), { ports: ["7000:7000/udp"], deploy: on("h2") }),
      dns: composeService(udpServer(53), {
        ports: [`${floating}:5353:53/udp`],
        deploy: { ...on("h3"), labels: { "fleet.source": "node-local" } },
      }),
      game: composeService(udpServer(7001), {
        ports: [{ target: 7001, published: 7001, protocol: "udp", mode: "host" }],
        deploy: on("h2"),
      }),
    },
    volumes: { rows: {} },
  };
}

function targets(lab: FleetLab, floating: string): Target[] {
  const at = (host: string) => host === "floating" ? floating : lab.host(host).address;
  const target = (host: string, protocol: "tcp" | "udp", port: number, path = ""): Target => ({
    name: `${host}:${port}/${protocol}${path}`,
    protocol,
    hostname: at(host),
    port,
    ...(path ? { path } : {}),
  });
  return [
    ...WORKERS.flatMap((host) => [target(host, "tcp", 8090), target(host, "udp", 7000)]),
    target("h2", "tcp", 8080, "/cgi-bin/db"),
    target("h3", "tcp", 8080, "/cgi-bin/out"),
    target("h2", "udp", 7001),
    target("floating", "tcp", 8080),
    target("floating", "udp", 5353),
  ];
}

type Fault = (host: LabHost, random: SeededRandom) => Promise<string | void>;

const shell = (script: string): Fault => async (host) => {
  const { code, stderr } = await host.exec(["sh", "-ec", script]);
  assert.equal(code, 0, stderr);
};

async function powerOn(host: LabHost): Promise<void> {
  await host.boot();
  await host.startEngine();
  await host.startAgent();
}

const crash: Fault = async (host, random) => {
  const names = (await host.docker(["ps", "--format", "{{.Names}}"])).stdout.split("\n")
    .filter(Boolean).sort();
  const name = names[Math.floor(random.float() * names.length)];
  if (name === undefined) return "none runs";
  const pid = Number((await host.docker(["inspect", "-f", "{{.State.Pid}}", name])).stdout);
  if (pid > 1) await host.exec(["sh", "-c", `kill -9 ${pid}`]);
  return name.split(".")[0];
};

const FAULTS: readonly (readonly [name: string, Fault])[] = [
  ["a container crashes", crash],
  ["a container crashes", crash],
  ["the engine restarts", async (host) => {
    await host.stop("dockerd");
    await host.startEngine();
  }],
  ["the engine is killed", async (host) => {
    await host.stop("dockerd", "SIGKILL");
    await host.startEngine();
  }],
  ["the agent is killed", async (host) => {
    await host.stop("agent", "SIGKILL");
    await host.startAgent();
  }],
  ["iptables -F", shell("iptables -F")],
  ["iptables -t nat -F", shell("iptables -t nat -F")],
  ["nft flush ruleset", shell("nft flush ruleset")],
  ["the machine reboots", async (host) => {
    await host.crash();
    await powerOn(host);
  }],
];

/** The errors of the workers' doctors, except that the manager is off. */
async function errorsOf(lab: FleetLab): Promise<Finding[]> {
  const found = await Promise.all(WORKERS.map(async (host) => {
    const { stdout } = await lab.try(host, "doctor", "--format", "json");
    return JSON.parse(stdout) as Finding[];
  }));
  return found.flat().filter(({ level, text }) =>
    level === "error" && !text.includes("reaches no manager")
  );
}

async function deploy(lab: FleetLab, floating: string): Promise<void> {
  const [h1, outside] = [lab.host("h1"), lab.host("h4")];
  // The machine outside has no route to containers, so it answers only masqueraded packets.
  await Promise.all([outside.stop("agent"), outside.stop("dockerd")]);
  await shell(
    "ip route del default; mkdir /run/www; echo ok >/run/www/index.html; busybox httpd -p 8000 -h /run/www",
  )(outside, new SeededRandom(0));
  await lab.fleet("h1", "init", "--advertise-addr", h1.address);
  const token = (await lab.fleet("h1", "join-token", "-q", "worker")).trim();
  for (const host of WORKERS) await lab.fleet(host, "join", "--token", token, h1.address);
  await loadNetworkImage(["h1", ...WORKERS].map((name) => lab.host(name)));
  const file = `${h1.layout.folder}/compose.yaml`;
  await Deno.writeTextFile(file, JSON.stringify(composeFile(outside.address, floating)));
  await lab.fleet("h1", "up", "-p", "app", "-f", file, "--pull", "never");
  // This service follows Swarm's rules.
  await lab.fleet(
    ...["h1", "service", "create", "-q", "--no-resolve-image", "--name", "plain"] as const,
    ...["--constraint", "node.hostname==h3", "-p", "8090:80", "--stop-grace-period", "1s"],
    ...[NETWORK_IMAGE, "sh", "-c", HTTPD],
  );
  await lab.fleet("h1", "floating", "add", floating);
}

export interface HealingOptions {
  readonly seed: number;
  readonly steps: number;
  readonly log: (line: string) => void;
}

/** Returns how many cures were applied. */
export async function healing(name: string, { seed, steps, log }: HealingOptions): Promise<number> {
  const random = new SeededRandom(seed);
  const pick = <T>(items: readonly T[]): T => items[Math.floor(random.float() * items.length)]!;
  let cures = 0;
  await withFleetLab(name, 4, async (lab) => {
    const floating = lab.host("h1").address.replace(/\d+$/, "200");
    await deploy(lab, floating);
    await using clients = new SteadyClients(targets(lab, floating));
    /** Returns the clients that stay without answers. */
    const recover = async (what: string): Promise<string[]> => {
      const startMs = performance.now();
      clients.restart();
      const failing = await until(what, () => clients.failing(IN_ROW).length === 0, RECOVERY_MS)
        .then(() => [], () => clients.failing(IN_ROW));
      const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
      log(`  ${what}: ${failing.length > 0 ? `${failing} fail` : "all answer"} after ${seconds} s`);
      return failing;
    };
    const mustRecover = async (what: string): Promise<void> => {
      const failing = await recover(what);
      if (failing.length === 0) return;
      const said = JSON.stringify(await errorsOf(lab));
      assert.fail(`seed ${seed}: ${failing} get no answer ${what}; the doctors say ${said}`);
    };
    const cure = async (): Promise<void> => {
      const errors = await errorsOf(lab);
      const curable = errors.filter(({ fix = "" }) => fix.startsWith("systemctl "));
      for (const { fix } of curable) log(`  cure: ${fix}`);
      cures += curable.length;
      await followAdvice(lab, curable);
      await mustRecover(curable.length > 0 ? "after the cure" : "without a cure");
    };

    await mustRecover("at the start");
    await lab.host("h1").crash();
    await mustRecover("without the manager");
    for (let step = 1; step <= steps; step++) {
      for (let faults = pick([1, 1, 2]); faults > 0; faults--) {
        const [host, [fault, inject]] = [pick(WORKERS), pick(FAULTS)];
        const detail = await inject(lab.host(host), random);
        log(`${step}: ${host}: ${fault}${detail ? ` (${detail})` : ""}`);
      }
      // Some cures come late, so that the next faults meet a flushed firewall.
      const isLate = pick([false, true]);
      if ((await recover("by itself")).length > 0 || !isLate) await cure();
    }
    await cure();
    await until("the doctors find no error", async () => (await errorsOf(lab)).length === 0);
    await powerOn(lab.host("h1"));
    await doctorSays(lab, "h1", 0, /h2 -> h3: direct/);
    await mustRecover("with the manager");
  });
  return cures;
}
