/** `network_mode`, `pid`, `ipc` and `volumes_from` on two real hosts. */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { withFleetLab } from "../support/fleet_lab.ts";

const serve = (port: number, text: string): string =>
  `command: [sh, -c, 'echo ${text} >/tmp/index.html; exec httpd -f -p ${port} -h /tmp']`;

const file = (version: string): string => `
x-deploy: &deploy {update_config: {monitor: 1s}, restart_policy: {delay: 1s}}
x-base: &base {image: busybox:latest, stop_signal: KILL, deploy: *deploy}
x-first: &first {<<: *base, deploy: {placement: {constraints: [node.hostname==h1]}}}
services:
  vpn:
    <<: *base
    container_name: tunnel
    ${serve(8000, version)}
    ports: ["8080:8080"]
    volumes: [/anonymous]
  torrent:
    <<: *base
    ${serve(8080, "torrent")}
    network_mode: container:tunnel
    pid: service:vpn
    ipc: service:vpn
    volumes_from: [vpn:ro]
    deploy: {<<: *deploy, placement: {constraints: [node.labels.disk==big]}}
  peer: {<<: *first, ${serve(80, "peer")}}
  hub: {<<: *first, network_mode: host, pid: host, ipc: host, ${serve(8123, "hub")}}
  alone: {<<: *first, network_mode: none, ${serve(80, "alone")}}
  old: {<<: *first, network_mode: bridge, ports: ["8081:80"], ${serve(80, "old")}}
  guest: {<<: *base, network_mode: "container:plain", ${serve(81, "guest")}}
`;

Deno.test("services that share namespaces run, restart and move together", async (t) => {
  await withFleetLab("sharing", 2, async (lab) => {
    await lab.form();
    const [h1, h2] = [lab.host("h1"), lab.host("h2")];
    const fleet = (line: string) => lab.fleet("h1", ...line.split(" "));
    const deploy = (version: string) =>
      lab.tryWith("h1", "stack deploy --resolve-image never -c - s".split(" "), file(version));
    const inside = async (service: string, script: string): Promise<string> => {
      const [found] = await lab.containers(`s_${service}`);
      if (!found) return "";
      return (await lab.host(found.host).docker(["exec", found.id, "sh", "-c", script])).stdout;
    };
    const answers = (service: string, address: string, text: string) =>
      until(
        `${address} answers in ${service}`,
        async () => await inside(service, `timeout 2 wget -qO- http://${address}/`) === `${text}\n`,
        60_000,
        250,
      );
    const together = async (host: string, version: string): Promise<void> => {
      const hostOf = async () => (await lab.containers("s_torrent"))[0]?.host;
      await until(`torrent on ${host}`, async () => await hostOf() === host, 90_000, 250);
      await answers("torrent", "127.0.0.1:8000", version);
      await answers("torrent", "peer", "peer");
      await answers("peer", "vpn:8080", "torrent");
      await answers("hub", `${h1.address}:8080`, "torrent");
    };
    await fleet("node update --label-add disk=big h2");
    await h1.docker("run -d --name plain --stop-signal KILL busybox:latest sleep 9999".split(" "));

    await t.step("the host's namespaces need the policy", async () => {
      assert.match((await deploy("one")).stderr, /pid: host, ipc: host.*policy set --privileged/);
      await fleet("policy set --privileged");
      const { code, stdout, stderr } = await deploy("one");
      assert.equal(code, 0, stdout + stderr);
    });
    await t.step("the same file changes nothing, and an export has the keys", async () => {
      assert.doesNotMatch((await deploy("one")).stdout, /Updating/);
      assert.match(
        await fleet("stack export s"),
        /network_mode: host[^]*network_mode: service:vpn/,
      );
    });
    await t.step("host, none, bridge and a plain container", async () => {
      assert.match(await inside("hub", "ls /sys/class/net; ps"), /docker0[^]*dockerd/);
      assert.doesNotMatch(await inside("alone", "ls /sys/class/net"), /eth|^$/);
      await answers("peer", `${h1.address}:8123`, "hub");
      await answers("hub", `${h2.address}:8081`, "old");
      const { stdout } = await h1.docker("exec plain wget -qO- http://127.0.0.1:81/".split(" "));
      assert.equal(stdout, "guest\n");
    });
    await t.step("the member chooses the node, and has what the owner has", async () => {
      await together("h2", "one");
      const script = "for n in net pid ipc; do readlink /proc/self/ns/$n; done; ls /anonymous";
      const owners = await inside("vpn", `touch /anonymous/owner; ${script}`);
      assert.equal(await inside("torrent", `touch /anonymous/member; ${script}`), owners);
    });
    await t.step("a restart of the agent replaces nothing", async () => {
      const before = await lab.containers("s_torrent");
      await h2.stop("agent");
      await h2.startAgent();
      await together("h2", "one");
      assert.deepEqual(await lab.containers("s_torrent"), before);
    });
    await t.step("the owner is killed, restarted and updated", async () => {
      for (const verb of ["kill", "restart"]) {
        await h2.docker([verb, (await lab.containers("s_vpn"))[0]!.id]);
        await together("h2", "one");
      }
      assert.equal((await deploy("two")).code, 0);
      await together("h2", "two");
    });
    await t.step("a drain, a changed label and a dead node move both", async () => {
      await fleet("node update --label-add disk=big h1");
      await fleet("node update --availability drain h2");
      await together("h1", "two");
      await fleet("node update --availability active h2");
      await fleet("node update --label-rm disk h1");
      await together("h2", "two");
      await fleet("node update --label-add disk=big h1");
      await h2.crash();
      await together("h1", "two");
    });
  });
});
