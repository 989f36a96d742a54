/** Ordinary mistakes in a project, each made with Docker Compose and with fleet on one host. */
import assert from "node:assert/strict";
import type { HomeHost } from "../support/home_server/home_host.ts";
import { PROJECTS, withHomeServer } from "../support/home_server/home_server.ts";
import { idleService } from "../support/home_server/images.ts";
import { LabRegistry, PASSWORD, REGISTRY_SETTINGS, USER } from "../support/registry.ts";

interface Mistake {
  readonly name: string;
  /** Settings of the service `web`, other services, and other keys of the file. */
  readonly web: object;
  readonly others?: Readonly<Record<string, object>>;
  readonly top?: object;
  /** Matches one line of fleet's output. */
  readonly cause: RegExp;
  /** Set if fleet can know the cause before it creates a service. */
  readonly isEarly?: true;
}

const IDLE = { ...idleService(), init: false, stop_grace_period: "1s" };
const WEB_PORT = 80;
const CONTAINERS_PORT = 8500;
const needs = (condition: string) => ({ depends_on: { db: { condition } } });
const early = (name: string, web: object, cause: RegExp, top?: object): Mistake => (
  { name, web, cause, isEarly: true, ...(top && { top }) }
);

const mistakes = (registry: string): Mistake[] => [
  early("a misspelt key", { enviroment: { A: "1" } }, /enviroment/),
  early("an unset variable", { environment: ["A=${SECRET:?set it}"] }, /SECRET/),
  early("a missing env_file", { env_file: ["app.env"] }, /app\.env/),
  early("an undeclared volume", { volumes: ["pages:/data"] }, /pages/),
  early("an unknown dependency", { depends_on: ["database"] }, /database/),
  early("a port above 65535", { ports: ["80800:80"] }, /80800/),
  early("a missing external network", { networks: ["edge"] }, /edge/, {
    networks: { edge: { external: true } },
  }),
  early("a missing secret file", { secrets: ["key"] }, /key\.txt/, {
    secrets: { key: { file: "./key.txt" } },
  }),
  early("a missing device", { devices: ["/dev/ttyUSB7:/dev/ttyUSB7"] }, /ttyUSB7/),
  early("a missing runtime", { runtime: "nvidia" }, /runtime nvidia/),
  early("an unknown log driver", { logging: { driver: "loki" } }, /loki/),
  { name: "a typo in the image", web: { image: `${registry}/ngnix:1` }, cause: /ngnix.*not exist/ },
  { name: "a missing command", web: { command: ["serve-it"] }, cause: /serve-it.*not found/ },
  {
    name: "a script that is not executable",
    web: { command: ["/start.sh"], volumes: ["./start.sh:/start.sh"] },
    cause: /start\.sh.*permission denied/,
  },
  { name: "an unknown user", web: { user: "ann" }, cause: /user ann/ },
  {
    name: "a folder mounted on a file",
    web: { volumes: ["./conf:/bin/busybox"] },
    cause: /not a directory/,
  },
  {
    name: "a bind mount that must exist",
    web: {
      volumes: [{
        ...{ type: "bind", source: "/srv/media", target: "/media" },
        bind: { create_host_path: false },
      }],
    },
    cause: /\/srv\/media/,
  },
  {
    name: "a volume on a missing disk",
    web: { volumes: ["media:/media"] },
    top: {
      volumes: { media: { driver_opts: { type: "none", o: "bind", device: "/srv/disk2" } } },
    },
    cause: /\/srv\/disk2/,
  },
  { name: "an unknown sysctl", web: { sysctls: { "net.ipv4.forward": 1 } }, cause: /forward/ },
  { name: "too many processors", web: { cpus: 900 }, cause: /cpus/i },
  { name: "the port of the host's web server", web: { ports: [`${WEB_PORT}:80`] }, cause: /nginx/ },
  { name: "the address of another machine", web: { ports: ["192.0.2.7:8080:80"] }, cause: /2\.7/ },
  {
    name: "the port of another container",
    web: { ports: [`${CONTAINERS_PORT}:80`] },
    cause: /8500.* in use/,
  },
  {
    name: "a dependency that cannot start, beside a slow service",
    web: needs("service_started"),
    others: {
      db: { ...IDLE, restart: "no", command: ["postgress"] },
      slow: { ...IDLE, healthcheck: { test: "false", start_period: "1h" } },
    },
    cause: /postgress.*not found/,
  },
  {
    name: "a wrong health check",
    web: needs("service_healthy"),
    others: { db: { ...IDLE, healthcheck: { test: "pg_isready", interval: "1s", retries: 1 } } },
    cause: /pg_isready: not found/,
  },
  {
    name: "a failing migration",
    web: needs("service_completed_successfully"),
    others: { db: { ...IDLE, restart: "no", command: ["sh", "-c", "echo no table; exit 3"] } },
    cause: /non-zero exit \(3\)/,
  },
];

async function make(host: HomeHost, cwd: string, mistake: Mistake): Promise<void> {
  const { web, others, top, cause, isEarly } = mistake;
  await host.writeProject(cwd, { services: { web: { ...IDLE, ...web }, ...others }, ...top });
  await host.sh("mkdir conf; echo true >start.sh", { cwd });
  const compose = await host.try("docker compose -p plain up -d", { cwd });
  await host.try("docker compose -p plain down --volumes --timeout 0", { cwd });
  assert.notEqual(compose.code, 0, "Compose reports it");

  const { code, stdout } = await host.try("fleet up --wait-timeout 120 2>&1", { cwd });
  const services = await host.sh("fleet service ls --quiet");
  if (services !== "") await host.sh("fleet down --volumes", { cwd });
  const both = `Compose: ${compose.stderr.trim().split("\n").at(-1)}\nfleet:\n${stdout}`;
  assert.notEqual(code, 0, both);
  assert.doesNotMatch(stdout, /did not converge within/, both);
  const lines = stdout.split("\n");
  assert.equal(lines.filter((line) => cause.test(line)).length, 1, both);
  if (isEarly) assert.equal(services, "", both);
}

Deno.test("each mistake that Compose reports gets one cause from fleet, without a timeout", async (t) => {
  const options = { parts: ["web server"], engineSettings: REGISTRY_SETTINGS } as const;
  await withHomeServer("mistakes", options, async (server) => {
    await server.form();
    const host = server.host("h1");
    const registry = await LabRegistry.start(host.labHost);
    try {
      await host.sh(`docker login -u ${USER} --password-stdin ${registry.address}`, {
        stdin: PASSWORD,
      });
      await host.sh(`docker run -d -p ${CONTAINERS_PORT}:80 --init busybox:latest sleep 100000`);
      for (const [i, mistake] of mistakes(registry.address).entries()) {
        await t.step(mistake.name, () => make(host, `${PROJECTS}/app${i}`, mistake));
      }
    } finally {
      await registry.stop();
    }
  });
});
