/** A real `poweroff` under systemd, with the installed unit, makes a last copy of an app's data. */
import assert from "node:assert/strict";
import { VOLUME_PORT } from "@/src/model/nodes/node_ports.ts";
import { NETWORK_IMAGE } from "../lab/support/network_image.ts";
import type { Machine } from "./support/machine.ts";
import { allEnded, RELEASES, withSite } from "./support/site.ts";

/** The program needs longer to stop than the unit's `TimeoutStopSec`, and writes at its very end. */
const COMPOSE = `services:
  db:
    image: ${NETWORK_IMAGE}
    restart: unless-stopped
    stop_grace_period: 1m
    command: [sh, -c, "trap 'sleep 18; echo last >>/data/rows; exit' TERM; echo start >>/data/rows; while :; do sleep 1; done"]
    volumes: ["./data:/data"]
`;
const DB = "docker ps -q -f name=shop.db";
const ROWS = `docker exec $(${DB}) cat /data/rows`;
const UNITS = "/etc/systemd/system";

/** systemd orders a mount with `nofail` before nothing. The machines have no second disk. */
const ADD_DISK = `mkdir -p /disk /srv
  echo '/disk /srv none bind,nofail 0 0' >>/etc/fstab
  systemctl daemon-reload; systemctl start srv.mount`;
/** Two VPNs, a service and a daemon. The other machine is out of reach when either ends. */
const START_VPNS = `systemd-run --unit=tunnel -p 'ExecStopPost=/bin/ip link set eth0 down' sleep 1d
  setsid -f systemd-run --scope sh -c 'trap "ip link set eth0 down; exit" TERM; sleep 1d & wait' \\
    </dev/null >/dev/null 2>&1`;
/** A person's own unit, which needs the agent when it stops. */
const START_FAREWELL = `systemd-run --unit=farewell -p After=fleet.service \\
  -p 'ExecStop=/bin/sh -c "sleep 2; fleet info >/dev/null && touch /farewell"' sleep 1d`;
/** The machine that gets a copy opens the connection, so it can fetch none with this rule. */
const REFUSE_COPIES = `nft add table inet own
  nft 'add chain inet own out { type filter hook output priority 0; }'
  nft add rule inet own out tcp dport ${VOLUME_PORT} counter reject`;
const UNITS_OF_0_6_0 = `systemctl stop fleet-shutdown || true
  find ${UNITS} -name 'fleet-shutdown.*' -prune -exec rm -r {} +
  sed -i /^KillMode=/d ${UNITS}/fleet.service; systemctl daemon-reload`;

async function secondsToPowerOff(machine: Machine): Promise<number> {
  const beganMs = performance.now();
  await machine.powerOff();
  return (performance.now() - beganMs) / 1_000;
}

Deno.test("poweroff under systemd loses no write", (t) =>
  withSite(async ({ machines }) => {
    const [manager, worker] = machines;
    const step = async (name: string, run: () => Promise<void>) =>
      assert(await t.step(name, run), "the later steps need this one");
    const install = `curl -fsSL ${RELEASES}/channels/install.sh | sh -s -- --yes`;
    await allEnded(machines.map((machine) => machine.must(`${ADD_DISK}\n${install}`)));
    await manager.must(`fleet init --advertise-addr ${manager.address}`);
    const token = await manager.must("fleet join-token -q worker");
    await manager.must(`mkdir -p /srv/shop; cd /srv/shop
      echo ${btoa(COMPOSE)} | base64 -d >compose.yaml; fleet up -q`);
    await worker.must(`fleet join --token ${token} ${manager.address}:2377`);
    await manager.must("fleet stack move shop m2; fleet stack standby --every 1h shop");

    await step("a restart of the agent stops nothing", async () => {
      const before = await worker.must(ROWS);
      await worker.must("systemctl restart fleet");
      await manager.until("fleet node ls", /m2 +Ready/);
      assert.equal(await worker.must(ROWS), before);
    });

    await step("a shutdown does not wait for a copy that fails", async () => {
      await manager.must(REFUSE_COPIES);
      const seconds = await secondsToPowerOff(worker);
      assert(seconds < 75, `it took ${seconds} s`);
      assert.match(await manager.must("nft list table inet own"), /counter packets [1-9]/);
      await manager.must("nft delete table inet own");
      await worker.powerOn();
      await worker.until(ROWS, /last\nstart$/);
    });

    await step("after an upgrade, the agent stops before its VPN and its disk", async () => {
      await worker.must(UNITS_OF_0_6_0);
      await manager.must("fleet upgrade --all --yes --channel next");
      await manager.until("fleet node ls", /m2 +Ready/);
      await worker.must(`${START_VPNS}\n${START_FAREWELL}`);
      await worker.must(`docker exec $(${DB}) sh -c 'echo order >>/data/rows'`);
      await worker.powerOff();
      await manager.until("fleet node ls", /m2 +Down/);
      // Two machines never fail over by themselves.
      await manager.must("fleet stack failover --yes shop");
      await manager.until(ROWS, /order\nlast\nstart$/);
    });

    await step(
      "a unit after the agent still stops before it, and no order is a cycle",
      async () => {
        await worker.powerOn();
        await worker.must("test -e /farewell");
        assert.doesNotMatch(
          await worker.must("journalctl -q _PID=1"),
          /cycle|Dependency .* dropped/,
        );
      },
    );
  }));
