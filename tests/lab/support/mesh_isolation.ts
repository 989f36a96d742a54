import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import type { FleetLab } from "./fleet_lab.ts";
import { checkForgedFrames } from "./forged_frames.ts";
import { create, inside, insideMust } from "./in_services.ts";

const PORTS = { domain: 8000, published: 8001, hostMode: 8002, undeclared: 8003 };
const SERVE = `echo open >/index.html; for port in ${Object.values(PORTS).join(" ")}; ` +
  "do busybox httpd -p $port -h /; done; exec busybox sleep 1000";
const HOSTS = ["h1", "h2"];

/** A script that prints the names of the ports that answer at `address`. */
const tryPorts = (address: string, ports: Readonly<Record<string, number>>) =>
  Object.entries(ports).map(([name, port]) =>
    `(curl -s -o /dev/null -m 2 http://${address}:${port}/ && echo ${name}) &`
  ).join(" ") + " wait";

/**
 * Checks who reaches a task on the mesh's network, on its own node and from another one. Needs a
 * cluster with the network image and the proxy's image.
 */
export async function checkMeshIsolation(lab: FleetLab): Promise<void> {
  // The name sorts after `ingress`, so the engine resolves host names to addresses of the mesh.
  await lab.docker("h1", "network", "create", "--driver", "overlay", "vault");
  await create(lab, "bank", ["vault"], [
    ...["--constraint", "node.hostname==h1", "--hostname", "safe"],
    ...["--label", `fleet.domain=bank.lan:${PORTS.domain},http-only`],
    ...["--publish", `18001:${PORTS.published}`],
    ...["--publish", `published=18002,target=${PORTS.hostMode},mode=host`],
  ], ["sh", "-c", SERVE]);
  for (const [name, ...networks] of [["other"], ["teller", "vault"]] as const) {
    await create(lab, name, networks, [
      ...["--mode", "global", "--constraint", "node.hostname!=h3"],
      ...["--label", `fleet.domain=${name}.lan:8000,http-only`],
    ], ["sh", "-c", SERVE]);
  }
  await lab.converged("bank", 1);
  await lab.converged("other", HOSTS.length);
  await lab.converged("teller", HOSTS.length);
  const [bank] = await lab.containers("bank");
  const format = "{{.NetworkSettings.Networks.ingress.IPAddress}}";
  const address = (await lab.host("h1").docker(["inspect", "-f", format, bank!.id])).stdout.trim();
  const onNode = async (host: string, script: string) =>
    (await lab.host(host).exec(["sh", "-c", script])).stdout;
  const reaches = (host: string, url: string) =>
    until(
      `${host} reaches ${url}`,
      async () => await onNode(host, `curl -m 5 ${url}`) === "open\n",
    );

  await insideMust(lab, "bank", "h1", `curl -f http://${address}:${PORTS.undeclared}/`);
  await reaches("h1", "http://127.0.0.1:18002/");
  const found = await Promise.all(HOSTS.map(async (host) => {
    await reaches(host, `http://${address}:${PORTS.domain}/`);
    for (const name of ["safe", address]) {
      await insideMust(lab, "teller", host, `curl -f -m 5 ${name}:${PORTS.undeclared}`);
    }
    for (const node of HOSTS.map((name) => lab.host(name).address)) {
      const both = `curl -f -m 5 -H 'Host: bank.lan' ${node} && curl -f -m 5 ${node}:18001`;
      await insideMust(lab, "other", host, both);
    }
    const [{ stdout: task }, node] = await Promise.all([
      inside(lab, "other", host, tryPorts(address, PORTS)),
      onNode(host, tryPorts(address, { undeclared: PORTS.undeclared })),
    ]);
    return { host, task, node };
  }));
  assert.deepEqual(found, HOSTS.map((host) => ({ host, task: "", node: "" })));
  await checkForgedFrames(lab);
  await lab.fleet("h1", "service", "rm", "bank", "other", "teller");
}
