/** Nodes under DHCP, behind 1:1 NAT, with only IPv6, and with a wrong clock. */
import assert from "node:assert/strict";
import { BINARY, type FleetLab, withFleetLab } from "../support/fleet_lab.ts";
import { until } from "../../support/until.ts";

const WAIT_MS = 90_000;

/** Starts a task on each host. The result waits until these same containers reach each other. */
async function deploy(lab: FleetLab): Promise<() => Promise<void>> {
  await lab.docker("h1", "network", "create", "-d", "overlay", "back");
  const flags = "-d -q --no-resolve-image --mode global --name web --network back -p 8080:80";
  const command = "--hostname on-{{.Node.Hostname}} busybox:latest httpd -f -h /etc";
  await lab.docker("h1", "service", "create", ...`${flags} ${command}`.split(" "));
  await lab.converged("web", 2);
  const [from, to] = await lab.containers("web");
  const format = '{{(index .NetworkSettings.Networks "back").IPAddress}}';
  const { stdout } = await lab.host(to!.host).docker(["inspect", "-f", format, to!.id]);
  const ping = ["exec", from!.id, "ping", "-c1", "-W1", "-s3000", stdout.trim()];
  return async () => {
    await until(
      "the containers reach each other",
      async () => (await lab.host(from!.host).docker(ping)).code === 0,
      WAIT_MS,
      200,
    );
    await says(lab, "h1", "node ls --format {{.Status}}", /^Ready\nReady/);
  };
}

async function says(lab: FleetLab, host: string, command: string, text: RegExp): Promise<void> {
  let last = "";
  const matches = async () => text.test(last = (await lab.try(host, ...command.split(" "))).stdout);
  await until(command, matches, WAIT_MS, 500).catch(() => assert.match(last, text));
}

async function whileAgentsStop(lab: FleetLab, act: () => Promise<unknown>): Promise<void> {
  await Promise.all(lab.lab.hosts.map((host) => host.stop("agent")));
  await act();
  await Promise.all(lab.lab.hosts.map((host) => host.startAgent([BINARY])));
}

async function changeBoth({ lab }: FleetLab): Promise<void> {
  for (const { name } of lab.hosts) await lab.changeAddress(name);
}

Deno.test("nodes follow new addresses, and their containers keep running", (t) =>
  withFleetLab("dhcp", 2, async (lab) => {
    await lab.form();
    const connected = await deploy(lab);
    await t.step("a running worker", async () => {
      await lab.lab.changeAddress("h2");
      await connected();
    });
    await t.step("two managers at once", async () => {
      await lab.fleet("h1", "node", "promote", "h2");
      await says(lab, "h2", "node ls", /Reachable/);
      await whileAgentsStop(lab, () => changeBoth(lab));
      await connected();
    });
  }));

Deno.test("nodes with only IPv6 have overlay networks, and find their only manager again", () =>
  withFleetLab("only6", 2, async (lab) => {
    const [, token, address] = /--token (\S+) '(.*)'/.exec(await lab.fleet("h1", "init"))!;
    await lab.fleet("h2", "join", "--token", token!, address!);
    const connected = await deploy(lab);
    await connected();
    const seen = new Set<string>();
    await until("both tasks answer at the published port", async () => {
      const url = `http://[${lab.host("h1").address}]:8080/hostname`;
      seen.add((await lab.host("h2").exec(["curl", "-sm2", "--noproxy", "*", url])).stdout.trim());
      return seen.has("on-h1") && seen.has("on-h2");
    });
    await lab.fleet("h1", "doctor");
    await whileAgentsStop(lab, () => changeBoth(lab));
    await connected();
  }, { ipv6: true }));

Deno.test("a manager behind 1:1 NAT", (t) =>
  withFleetLab("outer", 2, async (lab) => {
    const outer = lab.lab.publicAddress("h1");
    const { stdout, stderr } = await lab.try("h1", "init", "--advertise-addr", outer);
    assert.match(stderr, /NAT must forward it/);
    const [, token] = /--token (\S+)/.exec(stdout)!;
    await lab.fleet("h2", "join", "--token", token!, outer);
    const connected = await deploy(lab);
    await connected();
    await lab.fleet("h1", "doctor");
    await t.step("gets a new public address, and doctor's advice cures that", async () => {
      await whileAgentsStop(lab, () => lab.lab.changeAddress("r1"));
      await says(lab, "h2", "doctor", /fleet address --manager/);
      await lab.fleet("h2", "address", "--manager", lab.lab.publicAddress("h1"));
      await lab.fleet("h1", "address", "--yes", lab.lab.publicAddress("h1"));
      await connected();
    });
    await t.step("starts once with its clock 100 days ahead", async () => {
      const h1 = lab.host("h1");
      await h1.stop("agent");
      await h1.exec(["sh", "-c", "mkdir -p /dev/shm && mount -t tmpfs shm /dev/shm"]);
      await h1.startAgent([BINARY], [], {
        LD_PRELOAD: "/usr/$LIB/faketime/libfaketimeMT.so.1",
        FAKETIME: "+100d",
        DONT_FAKE_MONOTONIC: "1",
      });
      await says(lab, "h2", "doctor", /its clock or this machine's is wrong.*\n.*set-ntp true/);
      await whileAgentsStop(lab, () => Promise.resolve());
      await lab.fleet("h1", "service", "logs", "web");
      await connected();
    });
  }, { routers: [{ kind: "one-to-one", hosts: ["h1"] }] }));
