import { fetchCompose } from "@/scripts/fetch_compose.ts";
import { engineFolder } from "@/scripts/fetch_engine.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { BINARY, FleetLab } from "../lab/support/fleet_lab.ts";
import { countPulls, pushApp } from "../lab/support/public_app.ts";
import { REGISTRY_SETTINGS } from "../lab/support/registry.ts";
import { CountedRegistry } from "../support/counted_registry.ts";
import { printTable } from "./figures.ts";

/**
 * Counts what a registry serves for a new image: to `docker compose up` on one host, and to fleet on
 * that host alone and on a cluster of three, where the image runs on all hosts. With the argument
 * `containerd`, the engines use that image store.
 */
export async function run(): Promise<void> {
  const compose = await fetchCompose();
  await using ends = new AsyncDisposableStack();
  const features = { "containerd-snapshotter": Deno.args[1] === "containerd" };
  const lab = ends.adopt(
    await FleetLab.up("benchpulls", 3, {
      engines: [engineFolder("sid")],
      engineSettings: { ...REGISTRY_SETTINGS, features },
    }),
    (lab) => lab.down(),
  );
  const cwd = ends.adopt(
    await Deno.makeTempDir(),
    (path) => Deno.remove(path, { recursive: true }),
  );
  const registry = ends.use(await CountedRegistry.start({ hostname: lab.lab.layout.gateway }));
  const rows = [["", "manifests: GET", "HEAD", "all requests", "bytes"]];
  const measure = async (title: string, on: string, program: string, hosts: number) => {
    const [name, host] = [`app${rows.length}`, lab.host(on)];
    await pushApp(registry, `${name}:1`);
    const service = { image: `${registry.address}/${name}:1`, command: "sleep 1000", init: true };
    const everywhere = hosts > 1 ? { all: { ...service, deploy: { mode: "global" } } } : {};
    const services = { one: service, ...everywhere };
    await Deno.writeTextFile(`${cwd}/compose.yaml`, JSON.stringify({ name, services }));
    const env = { ...host.env(), DOCKER_HOST: `unix://${host.layout.engineSocket}` };
    await must([program, "up", "--wait"], { cwd, env, timeoutMs: 180_000 });
    rows.push([title, ...Object.values(countPulls(registry)).map(String)]);
  };
  await measure("docker compose up, one host", "h1", compose, 1);
  await lab.fleet("h1", "init", "--advertise-addr", lab.host("h1").address);
  await measure("fleet up, one host", "h1", BINARY, 1);
  // Otherwise the leader would copy this image for the new nodes, during the next count.
  await lab.fleet("h1", "stack", "rm", "app2");
  const token = (await lab.fleet("h1", "join-token", "-q", "manager")).trim();
  for (const host of ["h2", "h3"]) {
    await lab.fleet(host, "join", "--token", token, `${lab.host("h1").address}:2377`);
  }

  await measure("fleet up on the leader of three", "h1", BINARY, 3);
  await measure("fleet up on another manager", "h2", BINARY, 3);
  printTable(rows);
}
