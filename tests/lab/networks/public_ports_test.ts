/** h1 is at home, and h2 is a rented server. The stranger is on the lab's switch. */
import assert from "node:assert/strict";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { until } from "../../support/until.ts";
import { doctorSays } from "../support/doctor_advice.ts";
import { type FleetLab, withFleetLab } from "../support/fleet_lab.ts";
import { loadProxyImage } from "../support/proxy_image.ts";

const H1 = "203.0.113.1";
const H2 = "203.0.113.2";
const H1_IPV6 = "2001:db8::1";
const H2_IPV6 = "2001:db8::2";
const SERVE = "echo hello >/index.html; exec httpd -f -p 80 -h /";
const SERVER = `image: busybox:latest
    pull_policy: never
    restart: always
    command: [sh, -c, "${SERVE}"]
    stop_signal: SIGKILL`;
const fileWith = (label: string): string =>
  `services:
  plain:
    ${SERVER}
    ports: ["8080:80", "5353:53/udp"]
    deploy:
      labels: { ${label} }
  mesh:
    ${SERVER}
    ports: ["8081:80", "8082:80", "9000-9099:80-179", "${H2}:8083:80"]
    deploy:
      replicas: 2
      labels: { fleet.domain: "shop.example.com:80,http-only", fleet.source.8082: proxy }
  host:
    ${SERVER}
    ports: [{ target: 80, published: 8084, mode: host }]
  pinned:
    ${SERVER}
    ports: ["8090:80"]
    deploy:
      placement: { constraints: [node.hostname == h2] }
`;
const placesAt = (address: string, ...ports: number[]): string[] =>
  ports.map((port) => `${address}/${port}`);
const HOME_PORTS = [
  ...placesAt(H2, 8080, 8081, 8082, 8084, 9000),
  ...placesAt(H2_IPV6, 8080, 8081, 8084),
];

Deno.test("a rented server opens only the apps that the owner has put or opened there", (t) =>
  withFleetLab("public-ports", 2, (lab) => walk(t, lab)));

async function walk(t: Deno.TestContext, lab: FleetLab): Promise<void> {
  const step = async (name: string, run: () => Promise<void>): Promise<void> =>
    assert.ok(await t.step(name, run));
  const h1 = lab.host("h1");
  const h2 = lab.host("h2");
  const outside = ["ip", "netns", "exec", lab.lab.layout.switchNamespace, "bash", "-c"];
  const stranger = (line: string): Promise<string> => must([...outside, `${line}; :`]);
  const addAddress = (host: LabHost, address: string): Promise<unknown> =>
    host.exec([
      ...["ip", "addr", "add", "dev", "eth0"],
      ...address.includes(":") ? [`${address}/64`, "nodad"] : [`${address}/24`],
    ]);
  const isOpen = async (place: string): Promise<boolean> =>
    await stranger(`timeout 2 bash -c ': </dev/tcp/${place}' 2>&- && echo y`) !== "";
  const opens = async (...places: string[]): Promise<void> => {
    for (const place of places) await until(place, () => isOpen(place), 90_000, 250);
  };
  const areClosed = async (...places: string[]): Promise<void> => {
    const answers = await Promise.all(places.map(isOpen));
    assert.deepEqual(places.filter((_, i) => answers[i]), []);
  };
  /** A port that h2 does not serve yet would be closed whatever the rules say. */
  const servesAtHome = (...ports: number[]): Promise<void> =>
    Promise.all(ports.map((port) => {
      const ask = ["timeout", "2", "bash", "-c", `: </dev/tcp/${h2.address}/${port}`];
      return until(`h2's port ${port}`, async () => (await h2.exec(ask)).code === 0, 90_000, 250);
    })).then(() => {});
  const passesDatagram = async (): Promise<boolean> => {
    await stranger(`echo >/dev/udp/${H2}/5353`);
    return (await h2.exec(["conntrack", "-L", "-p", "udp", "--dport", "5353"])).stdout !== "";
  };
  const succeeds = async (...args: string[]): Promise<boolean> =>
    (await lab.try("h1", ...args)).code === 0;
  const file = `${h1.layout.folder}/shop/compose.yaml`;
  const up = async (label = ""): Promise<string> => {
    await Deno.writeTextFile(file, fileWith(label));
    return await lab.fleet("h1", "up", "--yes", "-f", file);
  };
  const join = async (name: string, manager: LabHost, address: string) => {
    const token = (await lab.fleet(manager.name, "join-token", "-q", "worker")).trim();
    const own = lab.host(name).address;
    return await lab.try(name, "join", "--advertise-addr", own, "--token", token, address);
  };
  const create = (host: string, name: string, ...flags: string[]): Promise<string> =>
    lab.fleet(
      ...[host, "service", "create", "-d", "--no-resolve-image", "--name", name] as const,
      ...[
        ...flags,
        "--stop-signal=KILL",
        "busybox:latest",
        "sh",
        "-c",
        name === "bare" ? SERVE.replace("80", "8087") : SERVE,
      ],
    );

  await Deno.mkdir(`${h1.layout.folder}/shop`);
  await stranger("ip addr add 203.0.113.9/24 dev br0; ip addr add 2001:db8::9/64 dev br0 nodad");
  await Promise.all([addAddress(h1, H1_IPV6), addAddress(h2, H2), addAddress(h2, H2_IPV6)]);
  await loadProxyImage(lab.lab.hosts);
  await lab.fleet("h1", "init", "--advertise-addr", h1.address);

  await step("a script's join says nothing, and opens only what names the server", async () => {
    const { code, stderr } = await join("h2", h1, h1.address);
    assert.deepEqual([code, stderr], [0, ""]);
    await up();
    await opens(`${H2}/8090`, `${H2_IPV6}/8090`, `${H2}/8083`, `${H2}/80`);
    await servesAtHome(8080, 8081, 8082, 9000);
    await areClosed(...HOME_PORTS);
    assert.equal(await passesDatagram(), false);
    await doctorSays(lab, "h1", 0, /h2.* closed at its public address .*fleet.open=h2: 5353\/udp/);
  });

  await step("the machine at home answers at its global IPv6 address, for all apps", async () => {
    await opens(...placesAt(H1_IPV6, 8080, 8081, 8084, 8090));
  });

  await step("a program of the server keeps a port that an app at home publishes", async () => {
    await h2.docker(["run", "-d", "-p", "2222:80", "busybox", "sh", "-c", SERVE]);
    await create("h1", "git", "-p", "2222:80", "-p", "8086:80", "--constraint=node.hostname==h1");
    await servesAtHome(8086);
    await areClosed(`${H2}/8086`);
    assert.ok(await isOpen(`${H2}/2222`));
    await lab.fleet("h1", "service", "rm", "git");
    const tasks = async () => JSON.stringify(await lab.get("h1", "/tasks"));
    await until("the end of its task", async () => !(await tasks()).includes("node.hostname==h1"));
  });

  await step("the dashboard of a second manager is closed at its public address", async () => {
    await lab.fleet("h1", "node", "promote", "h2");
    await until("the dashboard", () => succeeds("ui", "enable", "--quiet"));
    await servesAtHome(2380);
    await h2.stop("agent");
    await h2.startAgent();
    await servesAtHome(2380, 8082);
    await areClosed(`${H2}/2380`);
    await until("a quorum", () => succeeds("node", "demote", "h2"));
    const managers = () => lab.fleet("h1", "node", "ls", "--format", "{{.ManagerStatus}}");
    await until("one manager", async () => (await managers().catch(() => "")).trim() === "Leader");
  });

  await step("a drain opens nothing, and status says how to open the app", async () => {
    await lab.fleet("h1", "node", "drain", "--wait", "h1");
    await servesAtHome(8080, 8081, 8084);
    await areClosed(...HOME_PORTS);
    const { stdout } = await lab.try("h1", "status");
    assert.match(
      stdout.replace(/\s+/g, " "),
      /shop_plain is closed at 203.0.113.2.*fleet.open: h2/,
    );
  });

  await step("a service on the host's network waits for the machine at home", async () => {
    await create("h1", "bare", "--network=host");
    const reason = /the internet would reach its ports on h2.*fleet.open=h2 bare/;
    const tasks = () => lab.fleet("h1", "service", "ps", "--no-trunc", "bare");
    await until("the reason", async () => reason.test(await tasks()));
    await lab.fleet("h1", "service", "update", "-d", "--label-add", "fleet.open=h2", "bare");
    await opens(`${H2}/8087`);
    await lab.fleet("h1", "service", "update", "-d", "--label-rm", "fleet.open", "bare");
    await until("the end of its task", async () => !await isOpen(`${H2}/8087`));
    await lab.fleet("h1", "service", "rm", "bare");
  });

  await step("the label opens one service, and its removal closes it again", async () => {
    assert.doesNotMatch(await up("fleet.open: h2"), /plain +closed/);
    await opens(`${H2}/8080`, `${H2_IPV6}/8080`);
    assert.ok(await passesDatagram());
    await areClosed(`${H2}/8081`, `${H2}/8084`);
    assert.match(await up(), /plain +closed at 203.0.113.2, the public address of h2; to open/);
    await until("the closed port", async () => !await isOpen(`${H2}/8080`));
  });

  await step("the ports stay closed after a reboot without a manager", async () => {
    await h1.stop("agent");
    await h2.stop("agent");
    await h2.crash();
    await h2.boot();
    await h2.startEngine();
    await h2.startAgent();
    await servesAtHome(8080, 8081, 8084, 8090);
    // The address comes late, and no agent sees it.
    await h2.stop("agent");
    await addAddress(h2, H2);
    await stranger("ip neigh flush all");
    await opens(`${H2}/8090`);
    await areClosed(...placesAt(H2, 8080, 8081, 8084, 9000));
    await Promise.all([h1.startAgent(), h2.startAgent()]);
  });

  await step("a cluster that began on a public machine opens all ports everywhere", async () => {
    for (const name of ["h2", "h1"]) await lab.fleet(name, "leave", "--force", "--yes");
    const tables = async () => (await h2.exec(["nft", "list", "tables"])).stdout;
    await until("the end of the rules", async () => !(await tables()).includes("fleet-ports"));
    await addAddress(h1, H1);
    await lab.fleet("h2", "init", "--advertise-addr", h2.address);
    assert.equal((await join("h1", h2, h2.address)).code, 0);
    await create("h2", "site", "-p", "8095:80");
    await opens(`${H1}/8095`, `${H2}/8095`);
  });
}
