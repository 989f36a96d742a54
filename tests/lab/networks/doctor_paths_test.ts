import assert from "node:assert/strict";
import { doctorSays, followAdvice } from "../support/doctor_advice.ts";
import { BINARY, withFleetLab } from "../support/fleet_lab.ts";
import type { ProblemList } from "@/src/model/problem.ts";
import { until } from "../../support/until.ts";

Deno.test("the doctor names the cause of a broken path, and its advice cures it", async (t) => {
  await withFleetLab("doctor", 2, async (lab) => {
    const on = async (host: string, script: string) => {
      const { code, stderr } = await lab.host(host).exec(["sh", "-ec", script]);
      assert.equal(code, 0, stderr);
    };
    // Container traffic has addresses of its own, and UDP passes only between those.
    for (const [i, { name, address }] of lab.lab.hosts.entries()) {
      await on(name, `ip addr add 10.66.0.${i + 1}/24 dev eth0`);
      await on(name, `iptables -A INPUT -p udp -d ${address} -j DROP`);
    }
    const { address } = lab.host("h1");
    await lab.fleet("h1", "init", "--advertise-addr", address, "--data-path-addr", "10.66.0.1");
    const token = (await lab.fleet("h1", "join-token", "-q", "worker")).trim();
    await lab.fleet("h2", "join", "--token", token, "--data-path-addr", "10.66.0.2", address);
    await lab.fleet(
      ...["h1", "service", "create", "-d", "--no-resolve-image", "--name", "web"] as const,
      ...["--constraint", "node.hostname==h2", "--publish", "8080:80", "busybox:latest"],
      ...["sh", "-c", "seq 50000 >/index.html; exec httpd -f -p 80 -h /"],
    );
    await lab.converged("web", 1);
    const works = async () => {
      await doctorSays(lab, "h1", 0, /h1 -> h2: direct: names and full-size packets pass/);
      await on("h1", `curl -fsS -m 20 ${address}:8080 | grep -x 50000`);
    };

    await t.step("a separate data path is fine", works);

    await t.step("a firewall drops the data path's port", async () => {
      await on("h2", "iptables -A INPUT -p udp --dport 4789 -j DROP");
      await followAdvice(lab, await doctorSays(lab, "h1", 1, /broken: .*UDP port 4789 is blocked/));
      await works();
    });

    await t.step("the path loses large packets", async () => {
      for (const host of ["h1", "h2"]) {
        await on(
          host,
          `ethtool -K eth0 tx off; nft 'add table netdev narrow
          add chain netdev narrow in { type filter hook ingress device eth0 priority 0; }
          add rule netdev narrow in ip daddr 10.66.0.0/24 ip length > 1400 drop'`,
        );
      }
      await followAdvice(lab, await doctorSays(lab, "h1", 1, /broken: .* MTU of only 1400/));
      await works();
    });

    await t.step("a firewall drops WireGuard's port", async () => {
      for (const host of ["h1", "h2"]) {
        await on(host, "nft delete table netdev narrow; iptables -F INPUT");
      }
      await lab.fleet("h1", "network", "wireguard", "on");
      await on("h2", "iptables -I INPUT -p udp --dport 4788 -j DROP");
      await followAdvice(lab, await doctorSays(lab, "h1", 1, /h1 -> h2: broken: WireGuard finds/));
      await works();
    });

    await t.step("the cure for a narrow WireGuard path survives a reboot", async () => {
      const narrow = (host: string) =>
        on(
          host,
          `ethtool -K eth0 tx off; nft 'add table netdev narrow
          add chain netdev narrow in { type filter hook ingress device eth0 priority 0; }
          add rule netdev narrow in udp dport 4788 ip length > 1360 drop'`,
        );
      await Promise.all(["h1", "h2"].map(narrow));
      await followAdvice(lab, await doctorSays(lab, "h1", 1, /broken: .* MTU of only 1[23]\d\d/));
      await works();
      const h2 = lab.host("h2");
      await h2.crash();
      await h2.boot();
      await on("h2", "ip addr add 10.66.0.2/24 dev eth0");
      await narrow("h2");
      // As a slow wireguard-go does, this sets the default MTU just before the first answer.
      await on(
        "h2",
        `real=$(command -v wg) own=\${PATH%%:*}/wg; [ "$real" != "$own" ]; cat >$own.new <<END
#!/bin/sh
[ \\$(hostname) != h2 ] || { rm $own; ip link set fl-wg mtu 1420; }
exec $real "\\$@"
END
chmod +x $own.new; mv $own.new $own`,
      );
      await h2.startEngine();
      await h2.startAgent();
      await lab.converged("web", 1);
      await works();
    });

    await t.step("a worker reaches no manager", async () => {
      await lab.host("h1").stop("agent");
      const [found] = await doctorSays(lab, "h2", 1, /h2: it reaches no manager .*refused/);
      assert.match(found!.fix!, /^start the manager/);
      await lab.host("h1").startAgent();
      await doctorSays(lab, "h2", 0, /h2: it reaches every manager/);
    });
  });
});

Deno.test("the cluster lists a wrong clock, and tells why a node is down", async (t) => {
  await withFleetLab("checkup", 2, async (lab) => {
    const { address } = lab.host("h1");
    const h2 = lab.host("h2");
    await lab.fleet("h1", "init", "--advertise-addr", address);
    const token = (await lab.fleet("h1", "join-token", "-q", "worker")).trim();
    await lab.fleet("h2", "join", "--token", token, address);
    const listed = async () =>
      JSON.stringify((await lab.get<ProblemList>("h1", "/fleet/problems")).Problems);
    const lists = (text: string) =>
      until(text, async () => (await listed()).includes(text), 180_000, 500);
    const restartWithClock = async (FAKETIME: string) => {
      await h2.stop("agent");
      await h2.startAgent([BINARY], [], {
        LD_PRELOAD: "/usr/$LIB/faketime/libfaketimeMT.so.1",
        FAKETIME,
        DONT_FAKE_MONOTONIC: "1",
      });
    };
    await h2.exec(["sh", "-c", "mkdir -p /dev/shm && mount -t tmpfs shm /dev/shm"]);
    await doctorSays(lab, "h1", 0, /h2: its clock agrees/);

    await t.step("what doctor has found is in the dashboard's list", async () => {
      await restartWithClock("+5m");
      await doctorSays(lab, "h1", 1, /h2: its clock is \d minutes ahead/);
      assert.match(await listed(), /"clock-wrong"/);
    });

    await t.step("an agent whose clock keeps it out is not called stopped", async () => {
      await restartWithClock("+400d");
      await lists("its agent runs and gets no session");
      const [found] = await doctorSays(lab, "h1", 1, /^h2: down/);
      assert.match(found!.fix!, /check its clock/);
    });

    await t.step("a machine that answers nothing is not told to start its agent", async () => {
      await h2.stop("agent");
      await h2.exec(["iptables", "-I", "INPUT", "-s", address, "-j", "DROP"]);
      await lists("check its power");
    });
  });
});
