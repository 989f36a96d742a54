import assert from "node:assert/strict";
import { Hono } from "hono";
import type { ProblemScope } from "../../../model/networks/network_problem.ts";
import type { View } from "../../../model/view.ts";
import { doctorRoutes } from "./doctor.ts";
import type { RouteParts } from "../parts.ts";

type Row = { Service: string; State: string; OK: boolean; Reason: string; Routine?: true };

/**
 * Runs the port check on a cluster of one node. The node reports `problems`, and the cluster has
 * `services`. `probed` sets the result of every connection attempt. Without `Scopes`, each problem
 * is one of the whole node.
 */
async function ask(
  problems: string[],
  services: readonly { name: string; port: object; replicas?: number; tasksOn?: string[] }[],
  probed: "open" | "refused" | "silent" = "refused",
  Scopes?: readonly ProblemScope[],
  tunnelAddr?: string,
): Promise<Record<string, Row>> {
  const tables: Record<string, readonly object[]> = {
    node: [{
      ID: "n1",
      Spec: {},
      Status: { State: "ready", Addr: "10.0.0.1" },
      Description: { Hostname: "h1", Overlay: { Problems: problems, Scopes, Addr: tunnelAddr } },
      Tunnel: tunnelAddr && { Addr: tunnelAddr },
    }],
    network: [{ ID: "mesh", Spec: { Name: "my-mesh", Ingress: true } }],
    service: services.map(({ name, port, replicas = 1 }) => ({
      ID: name,
      Spec: {
        Name: name,
        Mode: { Replicated: { Replicas: replicas } },
        Labels: name === "local" ? { "fleet.source": "node-local" } : {},
      },
      Endpoint: { Ports: [{ TargetPort: 80, ...port }] },
    })),
  };
  const view = {
    all: (table: string) => tables[table] ?? [],
    withKey: () => [],
    features: [],
    tasksOfService: (id: string) =>
      (services.find(({ name }) => name === id)?.tasksOn ?? ["n1"]).map((NodeID) => ({
        NodeID,
        Status: { State: "running" },
        DesiredState: "running",
      })),
  } as unknown as View;
  const app = new Hono();
  const backend = {
    read: (what: (view: View, nowMs: number) => unknown) =>
      Promise.resolve({ value: what(view, Date.now()) }),
  };
  const parts = { backend, probe: () => Promise.resolve(probed) } as unknown as RouteParts;
  for (const { path, serve } of doctorRoutes) app.get(path, (c) => serve(c, parts));
  const response = await app.request("/fleet/doctor/ingress");
  const { Results } = await response.json() as { Results: Row[] };
  return Object.fromEntries(Results.map((row) => [row.Service, row]));
}

/** Like {@link ask}, for a node that reports each problem with its scope. */
const askScoped = (
  problems: readonly (readonly [string, ProblemScope])[],
  services: Parameters<typeof ask>[1],
  probed?: Parameters<typeof ask>[2],
) => ask(problems.map(([text]) => text), services, probed, problems.map(([, scope]) => scope));

const MESH = ["network my-mesh: no room", { Kind: "mesh" }] as const;
const KERNEL = ["the kernel has no IPVS", { Kind: "node" }] as const;
const ofWeb = (Kind: "port" | "ipv6", Port: string, what: string) =>
  [`port ${Port} of service web ${what}`, { Kind, Port, Service: "web" }] as const;
type Problems = Parameters<typeof askScoped>[0];

const web = { name: "web", port: { PublishedPort: 8080 } };

Deno.test("doctor ingress: a problem of the mesh's network explains a failing port, whatever the network's name", async () => {
  const others: Problems = [
    ["network back: busy", { Kind: "none" }],
    ["port 9/tcp of service x is in use by y", { Kind: "port", Port: "9/tcp", Service: "x" }],
    ["port 8080/tcp of service web2 is z", { Kind: "port", Port: "8080/tcp", Service: "web2" }],
  ];
  const reason = async (...problems: Problems) =>
    (await askScoped([...others, ...problems], [web])).web!.Reason;
  assert.equal(await reason(MESH), "network my-mesh: no room");
  assert.equal(await reason(KERNEL), "the kernel has no IPVS");
  const own = ofWeb("port", "8080/tcp", "is in use by nginx");
  assert.equal(await reason(KERNEL, own), own[0]);
  assert.match(await reason(), /^refused: /);
});

Deno.test("doctor ingress: a problem without a scope can explain every failing port", async () => {
  assert.equal((await ask(["network back: busy"], [web])).web!.Reason, "network back: busy");
});

Deno.test("doctor ingress: a failure in the tunnel names the tried address and the firewall", async () => {
  for (const probed of ["silent", "refused"] as const) {
    const { Reason } = (await ask([], [web], probed, [], "198.19.0.2")).web!;
    assert.match(Reason, /firewall may block TCP 8080 from fl-wg .* at 198\.19\.0\.2/);
  }
});

Deno.test("doctor ingress: an open port only fails if the node reports a problem of this port", async () => {
  const open = async (...problems: Problems) =>
    (await askScoped(problems, [web], "open")).web!.State;
  assert.equal(await open(MESH), "open");
  assert.equal(await open(ofWeb("port", "8080/tcp", "is answered by the mesh, so x")), "failed");
  assert.equal(await open(ofWeb("ipv6", "8080/tcp", "is not answered over IPv6")), "open");
});

Deno.test("doctor ingress: an untried port only fails for problems beyond IPv6", async () => {
  const udp = { name: "web", port: { PublishedPort: 8080, Protocol: "udp" } } as const;
  const asked = async (problem: Problems[number]) => {
    const { State, Reason } = (await askScoped([problem], [udp])).web!;
    return [State, Reason];
  };
  const ipv6 = ofWeb("ipv6", "8080/udp", "is not answered over IPv6");
  assert.deepEqual(await asked(ipv6), ["untried", ipv6[0]]);
  const own = ofWeb("port", "8080/udp", "is in use by nginx");
  assert.deepEqual(await asked(own), ["failed", own[0]]);
});

Deno.test("doctor ingress: an idle port needs no action, and UDP is not tried", async () => {
  const found = await ask([], [
    { name: "none", port: { PublishedPort: 1 }, replicas: 0, tasksOn: [] },
    { name: "gone", port: { PublishedPort: 2 }, tasksOn: [] },
    { name: "local", port: { PublishedPort: 3 }, tasksOn: ["n2"] },
    { name: "udp", port: { PublishedPort: 4, Protocol: "udp" } },
  ]);
  const states = Object.values(found).map(({ Service, State, OK }) => [Service, State, OK]);
  assert.deepEqual(states, [
    ["none", "idle", true],
    ["gone", "failed", false],
    ["local", "idle", true],
    ["udp", "untried", true],
  ]);
  assert.deepEqual([found.udp!.Routine, found.none!.Routine], [true, undefined]);
});

Deno.test("doctor ingress: the scope of a problem decides, whatever its sentence", async () => {
  const said = async (probed: "open" | "refused", ...scopes: ProblemScope[]) => {
    const found = await ask(scopes.map(({ Kind }) => Kind), [web], probed, scopes);
    return `${found.web!.State} ${found.web!.Reason}`;
  };
  const own = { Port: "8080/tcp", Service: "web" };
  assert.equal(await said("open", { Kind: "port", ...own }), "failed port");
  assert.equal(await said("open", { Kind: "ipv6", ...own }), "open ipv6");
  assert.equal(await said("open", { Kind: "port", ...own, Service: "web2" }), "open ");
  assert.equal(await said("refused", { Kind: "node" }, { Kind: "mesh" }), "failed mesh");
  assert.equal(await said("refused", { Kind: "none" }, { Kind: "node" }), "failed node");
});
