/**
 * Tests fleet's main capabilities on every host of a cluster whose hosts run different Docker
 * Engine versions. By default, only the newest and the oldest version are tested.
 * `deno task engines` tests every version and writes the results into docs/reference/engines.md.
 */
import assert from "node:assert/strict";
import { testEngines } from "@/scripts/fetch_engine.ts";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { withoutLength } from "@/src/model/networks/network.ts";
import { type FleetLab, withFleetLab } from "../support/fleet_lab.ts";
import { until } from "../../support/until.ts";
import { ownClient } from "../support/own_client.ts";
import { create, inside, insideMust, names } from "../support/in_services.ts";
import { loadNetworkImage, NETWORK_IMAGE } from "../support/network_image.ts";

const HOSTS = 3;
const SERVE = "hostname >/www/index.html; exec httpd -f -p 80 -h /www";
/** Serves /cgi-bin/who, which answers with the client's address as the task sees it. */
const WHO =
  `busybox mkdir -p /www/cgi-bin; printf '#!/bin/sh\nprintf "Content-Type: text/plain\\r\\n\\r\\n$REMOTE_ADDR"\n' >/www/cgi-bin/who; busybox chmod +x /www/cgi-bin/who; exec httpd -f -p 80 -h /www`;
const SLEEP = ["sleep", "100000"];

type Capability = (lab: FleetLab, host: LabHost) => Promise<void>;

/** The tests, each paired with its name in the table in docs/reference/engines.md. */
const CAPABILITIES: readonly (readonly [string, Capability])[] = [
  ["Services find one another by name", findByName],
  ["Tasks on several networks are reached from every node", severalNetworks],
  ["Published ports answer from every node", publishedPorts],
  ["Published ports answer containers", fromContainers],
  ["`source=preserve`: a task sees its client's address", preserve],
  ["`docker run --network`, `network connect`, `start` on attachable networks", attachable],
  ["Secrets and configs", secrets],
  ["Stacks by `docker stack` and `fleet stack`", stacks],
  ["BuildKit through fleet's socket", buildKit],
  ["`docker compose` through fleet's socket", compose],
];
const RESTART = "Restart of engine and agent";

/**
 * Path of the JSON results file that `deno task engines` reads. Results are keyed by capability,
 * then by engine version.
 */
const RESULTS = Deno.env.get("FLEET_ENGINE_RESULTS");

Deno.test("the main capabilities work on Docker Engines of different versions", async (t) => {
  const engines = await testEngines(["sid", "bookworm"]);
  const results: Record<string, Record<string, boolean>> = {};
  await withFleetLab("engines", HOSTS, async (lab) => {
    await lab.form();
    await loadNetworkImage(lab.lab.hosts);
    for (const network of ["front", "back"]) {
      await lab.docker("h1", "network", "create", "-d", "overlay", "--attachable", network);
    }
    const web = ["--mode", "global", "--publish", "8080:80"];
    await create(lab, "web", ["front", "back"], web, ["sh", "-c", SERVE]);
    await create(lab, "client", ["front", "back"], ["--mode", "global"], SLEEP);
    await lab.converged("web", HOSTS);
    await lab.converged("client", HOSTS);

    const note = async (name: string, host: LabHost, work: Promise<void>) => {
      const worked = await work.then(() => undefined, (error: unknown) => error ?? "failed");
      const version = await engineVersion(host);
      const before = results[name]?.[version] ?? true;
      results[name] = { ...results[name], [version]: before && worked === undefined };
      return worked === undefined ? [] : [`on ${host.name}, Docker Engine ${version}: ${worked}`];
    };
    for (const [name, works] of CAPABILITIES) {
      await t.step(name, async () => {
        const failures = await Promise.all(
          lab.lab.hosts.map((host) => note(name, host, works(lab, host))),
        );
        assert.deepEqual(failures.flat(), []);
      });
    }
    await t.step(RESTART, async () => {
      for (const host of lab.lab.hosts) {
        assert.deepEqual(await note(RESTART, host, restart(lab, host)), []);
      }
    });
    await t.step("no node reports a problem", async () => {
      const { code, stdout } = await lab.try("h1", "doctor");
      assert.equal(code, 0, stdout);
    });
  }, { engines });
  if (RESULTS) await Deno.writeTextFile(RESULTS, JSON.stringify(results));
});

async function engineVersion(host: LabHost): Promise<string> {
  const { stdout } = await host.docker(["version", "--format", "{{.Server.Version}}"]);
  return stdout.trim().replace(/\+.*/, "");
}

/** Repeats `ask` until its output contains an answer from every task of the service web. */
async function allAnswer(what: string, ask: () => Promise<string>): Promise<void> {
  let said = "";
  await until(`all tasks answer ${what}`, async () => {
    said = await ask();
    return names(said).length === HOSTS;
  }).catch((error) => assert.fail(`${error}: ${said}`));
}

const asks = (target: string) => `for i in 1 2 3 4 5 6; do curl -sS -m 3 http://${target}/; done`;

async function findByName(lab: FleetLab, { name }: LabHost): Promise<void> {
  await allAnswer(name, async () => (await inside(lab, "client", name, asks("web"))).stdout);
}

/** Checks that the task on the given host is reachable at each of its addresses from every host. */
async function severalNetworks(lab: FleetLab, { name }: LabHost): Promise<void> {
  interface Attached {
    readonly Status: { readonly ContainerStatus?: { readonly ContainerID?: string } };
    readonly NetworksAttachments?: readonly {
      readonly Network?: { readonly Spec?: { readonly Name?: string } };
      readonly Addresses?: readonly string[];
    }[];
  }
  const container = (await lab.containers("web")).find(({ host }) => host === name);
  const task = (await lab.running("web") as readonly Attached[])
    .find(({ Status }) => Status.ContainerStatus?.ContainerID === container?.id);
  const addresses = (task?.NetworksAttachments ?? [])
    .filter(({ Network }) => Network?.Spec?.Name !== "ingress")
    .flatMap(({ Addresses = [] }) => Addresses.map(withoutLength));
  assert.equal(addresses.length, 2);
  await reached(lab, addresses);
}

async function reached(lab: FleetLab, addresses: readonly string[]): Promise<void> {
  const each = addresses.map((address) => `ping -c1 -W2 ${address}`).join(" && ");
  for (const { name } of lab.lab.hosts) await insideMust(lab, "client", name, each);
}

async function publishedPorts(lab: FleetLab, { name, address }: LabHost): Promise<void> {
  for (const client of lab.lab.hosts) {
    const ask = ["sh", "-c", asks(`${address}:8080`)];
    await allAnswer(`${client.name} at ${name}`, async () => (await client.exec(ask)).stdout);
  }
}

async function fromContainers(lab: FleetLab, { name }: LabHost): Promise<void> {
  for (const { address } of lab.lab.hosts) {
    const ask = asks(`${address}:8080`);
    const what = `a container on ${name} at ${address}`;
    await allAnswer(what, async () => (await inside(lab, "client", name, ask)).stdout);
  }
}

/** A different port for each host: `first` plus the host's number. */
const portOf = (first: number, { name }: LabHost) => first + Number(name.slice(1));

async function preserve(lab: FleetLab, host: LabHost): Promise<void> {
  const service = `seen-${host.name}`;
  const port = portOf(8100, host);
  // Use fleet's client, because Docker's does not support `source=preserve`.
  await lab.fleet(
    "h1",
    ...["service", "create", "--detach", "--no-resolve-image", "--name", service],
    ...["--publish", `published=${port},target=80,source=preserve`],
    ...["--constraint", `node.hostname==${host.name}`, NETWORK_IMAGE, "sh", "-c", WHO],
  );
  await lab.converged(service, 1);
  const client = lab.lab.hosts.find(({ name }) => name !== host.name)!;
  for (const { name, address } of lab.lab.hosts) {
    if (name === client.name) continue;
    const ask = ["curl", "-sS", "-m", "3", `http://${address}:${port}/cgi-bin/who`];
    let said = "";
    await until(`the task sees who asks ${name}`, async () => {
      said = (await client.exec(ask)).stdout;
      return said === `[::ffff:${client.address}]`;
    }).catch((error) => assert.fail(`${error}: ${said}`));
  }
  await lab.fleet("h1", "service", "rm", service);
}

async function attachable(lab: FleetLab, host: LabHost): Promise<void> {
  const own = `mine-${host.name}`;
  const docker = (...args: string[]) => lab.docker(host.name, ...args);
  const addressOf = async (network: string) => {
    const format = `{{(index .NetworkSettings.Networks "${network}").IPAddress}}`;
    return (await docker("inspect", "--format", format, own)).trim();
  };
  await docker("run", "-d", "--name", own, "--network", "back", NETWORK_IMAGE, ...SLEEP);
  await docker("network", "connect", "front", own);
  const first = await addressOf("back");
  await reached(lab, [first, await addressOf("front")]);
  await docker("kill", own);
  // A second container takes the released address, so that the killed container must get a
  // different address when it restarts.
  const other = lab.lab.hosts.find(({ name }) => name !== host.name)!.name;
  const thief = `thief-${host.name}`;
  const run = ["run", "-d", "--name", thief, "--network", "back", "--ip", first, NETWORK_IMAGE];
  await until("the container's address is free", async () => {
    return (await lab.tryDocker(other, [...run, ...SLEEP])).code === 0;
  });
  await docker("start", own);
  const second = await addressOf("back");
  assert.notEqual(second, first);
  await reached(lab, [first, second, await addressOf("front")]);
  await lab.docker(other, "rm", "-f", thief);
  await docker("rm", "-f", own);
}

async function secrets(lab: FleetLab, { name }: LabHost): Promise<void> {
  for (const kind of ["secret", "config"]) {
    const made = await lab.tryDocker("h1", [kind, "create", `${kind}-${name}`, "-"], `a ${kind}`);
    assert.equal(made.code, 0, made.stderr);
  }
  const service = `reader-${name}`;
  const flags = ["--secret", `secret-${name}`, "--config", `config-${name}`];
  await create(lab, service, [], [...flags, "--constraint", `node.hostname==${name}`], SLEEP);
  await lab.converged(service, 1);
  const read = `cat /run/secrets/secret-${name} /config-${name}`;
  assert.equal(await insideMust(lab, service, name, read), "a secreta config");
  await lab.fleet("h1", "service", "rm", service);
}

async function stacks(lab: FleetLab, host: LabHost): Promise<void> {
  const file = await Deno.makeTempFile({ suffix: ".yml" });
  try {
    for (const [i, client] of ["docker", "fleet"].entries()) {
      const port = portOf(8200 + i * 10, host);
      const web = {
        image: NETWORK_IMAGE,
        command: ["sh", "-c", SERVE],
        ports: [`${port}:80`],
        networks: ["own"],
        stop_grace_period: "1s",
        deploy: { placement: { constraints: [`node.hostname == ${host.name}`] } },
      };
      const text = JSON.stringify({ version: "3.8", services: { web }, networks: { own: {} } });
      await Deno.writeTextFile(file, text);
      const stack = `${client}-${host.name}`;
      const deploy = ["stack", "deploy", "--resolve-image", "never", "-c", file, stack];
      await (client === "docker" ? lab.docker("h1", ...deploy) : lab.fleet("h1", ...deploy));
      await lab.converged(`${stack}_web`, 1);
      for (const { name, address } of lab.lab.hosts) {
        const ask = ["curl", "-sS", "-m", "3", `http://${address}:${port}/`];
        const answers = async () => (await lab.host("h1").exec(ask)).stdout !== "";
        await until(`the stack of ${client} answers at ${name}`, answers);
      }
      await lab.docker("h1", "stack", "rm", stack);
    }
  } finally {
    await Deno.remove(file);
  }
}

async function buildKit(lab: FleetLab, host: LabHost): Promise<void> {
  const folder = await Deno.makeTempDir({ prefix: "build" });
  try {
    const lines = ["FROM busybox:latest", "RUN echo built >/built"];
    await Deno.writeTextFile(`${folder}/Dockerfile`, lines.join("\n"));
    await ownClient(host, folder, "build", "-t", "built", ".");
    const said = await lab.docker(host.name, "run", "--rm", "built", "cat", "/built");
    assert.equal(said, "built\n");
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

async function compose(_lab: FleetLab, host: LabHost): Promise<void> {
  const folder = await Deno.makeTempDir({ prefix: "project" });
  const run = (...args: string[]) => ownClient(host, folder, "compose", "-p", "own", ...args);
  try {
    const service = { image: "busybox:latest", command: "sleep 1000", stop_grace_period: "1s" };
    const project = { version: "3", services: { one: service } };
    await Deno.writeTextFile(`${folder}/docker-compose.yml`, JSON.stringify(project));
    await run("up", "-d");
    assert.equal(await run("exec", "-T", "one", "echo", "inside"), "inside\n");
    await run("down");
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

async function restart(lab: FleetLab, host: LabHost): Promise<void> {
  await host.stop("agent");
  await host.stop("dockerd");
  await host.startEngine();
  await host.startAgent();
  await lab.converged("web", HOSTS);
  await lab.converged("client", HOSTS);
  await findByName(lab, host);
  await publishedPorts(lab, host);
}
