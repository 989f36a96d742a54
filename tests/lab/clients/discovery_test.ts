/** Prometheus's `docker_sd_configs` is made for one engine, and joins two lists by network id. */
import assert from "node:assert/strict";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { until } from "../../support/until.ts";
import { type FleetLab, withFleetLab } from "../support/fleet_lab.ts";

const HOSTS = ["h1", "h2"];
const SERVE = "mkdir /www; echo 'alive 1' >/www/metrics; exec httpd -f -p 9100 -h /www";
const SOCKET = "/var/run/docker.sock";
const CREATE = ["service", "create", "-d", "--no-resolve-image", "--stop-signal", "KILL"];

/** The common rule keeps the targets of one network, by its name. */
const config = (socket: string): string => `
global: { scrape_interval: 1s }
scrape_configs:
  - job_name: containers
    docker_sd_configs: [{ host: "unix://${socket}", refresh_interval: 1s }]
    relabel_configs:
      - { source_labels: [__meta_docker_network_name], regex: watched, action: keep }
      - { source_labels: [__meta_docker_container_label_scrape], regex: "yes", action: keep }
      - { source_labels: [__meta_docker_port_public], regex: ".+", action: drop }
`;

interface Target {
  readonly health: string;
  readonly discoveredLabels: Readonly<Record<string, string>>;
}

interface Container {
  readonly Id: string;
  readonly Ports: readonly { readonly PrivatePort: number; readonly PublicPort?: number }[];
  readonly NetworkSettings: { readonly Networks: Record<string, { readonly NetworkID: string }> };
}

Deno.test("a tool for one engine finds the containers of all nodes", async (t) => {
  await withFleetLab("discovery", HOSTS.length, async (lab) => {
    await lab.form();
    const h1 = lab.host("h1");
    const network = (await lab.docker("h1", "network", "create", "-d", "overlay", "watched"))
      .trim();
    await startServices(lab);
    const [watcher] = await lab.containers("watcher");
    const pid = (await lab.docker("h1", "inspect", "-f", "{{.State.Pid}}", watcher!.id)).trim();
    // The path can be a link, which only the container can follow.
    const path = await lab.docker("h1", "exec", watcher!.id, "readlink", "-f", SOCKET);
    const socket = `/proc/${pid}/root${path.trim()}`;
    const exporters = await lab.containers("exporter");

    await t.step("Prometheus scrapes them at the port that their image exposes", async () => {
      const targets = await scrapedTargets(h1, pid, socket);
      const found = targets.map(({ discoveredLabels: labels }) =>
        `${labels["__meta_docker_container_id"]} ${labels["__meta_docker_port_private"]}`
      );
      assert.deepEqual(found.sort(), exporters.map(({ id }) => `${id} 9100`).sort());
    });

    await t.step("each has its published port, and the network's id on every node", async () => {
      const filters = encodeURIComponent(
        JSON.stringify({ network: [network], name: ["exporter"] }),
      );
      const url = `docker/containers/json?filters=${filters}`;
      const listed = await curl<Container[]>(h1, ["curl", "--unix-socket", socket, url]);
      assert.equal(listed.length, HOSTS.length);
      for (const { Id, Ports, NetworkSettings } of listed) {
        assert.ok(Ports.some(({ PublicPort }) => PublicPort === 19200), JSON.stringify(Ports));
        assert.equal(NetworkSettings.Networks["watched"]?.NetworkID, network);
        const { host } = exporters.find(({ id }) => id === Id)!;
        for (const asked of ["h1", host]) {
          const inspected = await lab.get<Container>(asked, `/containers/${Id}/json`);
          assert.equal(inspected.NetworkSettings.Networks["watched"]?.NetworkID, network);
        }
      }
    });
  });
});

async function startServices(lab: FleetLab): Promise<void> {
  for (const host of HOSTS) {
    const base = (await lab.docker(host, "create", "busybox:latest", "true")).trim();
    await lab.docker(host, "commit", "--change", "EXPOSE 9100", base, "exporter:1");
    await lab.docker(host, "rm", base);
  }
  await lab.docker(
    "h1",
    ...[...CREATE, "--name", "exporter", "--network", "watched", "--mode", "global"],
    ...["--container-label", "scrape=yes", "--publish", "mode=host,target=9200,published=19200"],
    ...["exporter:1", "sh", "-c", SERVE],
  );
  await lab.docker(
    "h1",
    ...[...CREATE, "--name", "watcher", "--network", "watched"],
    ...["--container-label", "fleet.socket=cluster", "--constraint", "node.hostname==h1"],
    ...["--mount", `type=bind,source=${SOCKET},target=${SOCKET}`],
    ...["busybox:latest", "sleep", "9999"],
  );
  await lab.converged("exporter", HOSTS.length);
  await lab.converged("watcher", 1);
}

/**
 * Starts Prometheus in the network of the process `pid`, and waits until it has scraped a target on
 * each node. It runs until the host shuts down.
 */
async function scrapedTargets(host: LabHost, pid: string, socket: string): Promise<Target[]> {
  const folder = `${host.layout.folder}/prometheus`;
  await Deno.mkdir(folder);
  await Deno.writeTextFile(`${folder}/prometheus.yml`, config(socket));
  const enter = `nsenter --target ${pid} --net`;
  const start = `${enter} prometheus --config.file=prometheus.yml --storage.tsdb.path=data`;
  await host.exec(["sh", "-c", `cd ${folder} && setsid -f ${start} </dev/null >log 2>&1`]);
  const ask = [...enter.split(" "), "curl", "127.0.0.1:9090/api/v1/targets"];
  let targets: Target[] = [];
  try {
    await until("Prometheus scrapes a container on each node", async () => {
      targets = (await curl<{ data: { activeTargets: Target[] } }>(host, ask)).data.activeTargets;
      return targets.filter(({ health }) => health === "up").length >= HOSTS.length;
    });
  } catch (error) {
    console.log(await Deno.readTextFile(`${folder}/log`), targets);
    throw error;
  }
  return targets;
}

/** The JSON that a command line with `curl` gets on the host. */
async function curl<T>(host: LabHost, command: readonly string[]): Promise<T> {
  const { code, stdout, stderr } = await host.exec([...command, "-fsS", "--noproxy", "*"]);
  if (code !== 0) throw new Error(stderr);
  return JSON.parse(stdout);
}
