/** A node keeps its containers through a frozen engine and a power cut. */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { freezeEngine, powerOn } from "../support/home_server/events.ts";
import type { HomeHost } from "../support/home_server/home_host.ts";
import { PROJECTS, withHomeServer } from "../support/home_server/home_server.ts";

const APP = "image: busybox:latest, init: true, restart: always, command: [sleep, '9999']";
const FILE = `services:
  db: {${APP}, volumes: ["./db:/db"]}
  web: {${APP}}
  vpn: {${APP}}
  client: {${APP}, network_mode: "service:vpn"}
`;
const LONG_MS = 240_000;

const containers = async (host: HomeHost): Promise<string> =>
  await host.sh("docker ps --format '{{.Names}} {{.ID}}' | sort");

/** Puts a relay before the engine, which never answers the calls that need its network's locks. */
async function halfFreeze(
  host: HomeHost,
  hasSession: () => Promise<boolean>,
): Promise<() => Promise<void>> {
  await host.labHost.stop("agent");
  const path = host.labHost.layout.engineSocket;
  await Deno.rename(path, `${path}~`);
  const listener = Deno.listen({ transport: "unix", path });
  let isLocked = false;
  const relay = async (client: Deno.Conn): Promise<void> => {
    const engine = await Deno.connect({ transport: "unix", path: `${path}~` });
    const requests = new TransformStream<Uint8Array, Uint8Array>({
      transform(bytes, out): void {
        const locks = /^GET \S*\/(info|networks|containers\/\w+\/json)/;
        if (!isLocked || !locks.test(new TextDecoder().decode(bytes))) out.enqueue(bytes);
      },
    });
    await Promise.all([
      client.readable.pipeThrough(requests).pipeTo(engine.writable),
      engine.readable.pipeTo(client.writable),
    ]);
  };
  const serving = (async () => {
    for await (const client of listener) relay(client).catch(() => {});
  })();
  await host.labHost.startAgent();
  await until("the agent has a session", hasSession, LONG_MS, 1_000);
  isLocked = true;
  return async () => {
    await host.labHost.stop("agent");
    listener.close();
    await serving;
  };
}

Deno.test("a node that returns keeps its containers", { sanitizeResources: false }, async (t) => {
  await withHomeServer("home-frozen", { hosts: 2 }, async (server) => {
    const [h1, h2] = [server.host("h1"), server.host("h2")];
    const create = (name: string, flags: string) =>
      h1.sh(`fleet service create -q --name ${name} --init ${flags} busybox:latest sleep 9999`);
    const is = (name: string, state: string) =>
      until(
        `${name} is ${state}`,
        async () => (await h1.try("fleet node ls")).stdout.match(`${name} +${state}`) !== null,
        LONG_MS,
        1_000,
      );
    const settled = () =>
      until(
        "all services run",
        async () => /^((\d)\/\2\n)+$/.test(await h1.sh("fleet service ls --format {{.Replicas}}")),
        LONG_MS,
        1_000,
      );
    const doctor = async (host: HomeHost) => (await host.try("fleet doctor --quiet")).stdout;
    await h1.sh(`fleet init --advertise-addr ${h1.labHost.address}`);
    await h1.sh(`mkdir ${PROJECTS}/app`);
    await h1.write(`${PROJECTS}/app/compose.yaml`, FILE);
    await h1.sh("fleet up", { cwd: `${PROJECTS}/app` });
    await create("plain", "");
    await create("all", "--mode global");
    const before = await containers(h1);

    await t.step("the engine of a single node freezes until the node is down", async () => {
      const thaw = await freezeEngine(h1);
      assert.match(await doctor(h1), /Docker Engine is frozen[^]*systemctl restart docker/);
      await is("h1", "Down");
      await thaw();
      await is("h1", "Ready");
      await settled();
      assert.equal(await containers(h1), before);
    });

    await t.step("a single node loses its power", async () => {
      await h1.labHost.crash();
      await powerOn(h1);
      await until("containers run", async () => (await containers(h1)).split("\n").length > 6);
      await settled();
      assert.equal(await containers(h1), before);
    });

    await t.step("a manager's doctor names a worker's frozen engine", async () => {
      await h2.sh(/fleet join .*/.exec(await h1.sh("fleet join-token worker"))![0]);
      await is("h2", "Ready");
      const thaw = await freezeEngine(h2);
      await is("h2", "(Unknown|Down)");
      const said = await doctor(h1);
      assert.match(said, /h2.*Docker Engine is frozen[^]*systemctl restart docker/);
      assert.doesNotMatch(said, /start its agent/);
      await thaw();
      await is("h2", "Ready");
    });

    await t.step("doctor tells a half-frozen engine from a stopped agent", async () => {
      const stopAgent = await halfFreeze(
        h2,
        async () => /h2: engine \S+ answers/.test((await h1.try("fleet doctor")).stdout),
      );
      await h2.sh("docker ps");
      for (const said of await Promise.all([h1, h2].map(doctor))) {
        assert.match(said, /Docker Engine is half frozen[^]*systemctl restart docker/);
      }
      await stopAgent();
      assert.match(await doctor(h2), /systemctl start fleet/);
      // The cause is known once the node counts as down.
      const namesAgent = async () =>
        /h2[^]*start its agent/.test((await h1.try("fleet doctor")).stdout);
      await until("doctor names the stopped agent", namesAgent, 120_000, 1_000);
    });
  });
});
