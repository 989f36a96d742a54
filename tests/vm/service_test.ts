/** What the system service does for the agent. tests/installed has upgrades, boots and the removal. */
import assert from "node:assert/strict";
import { VERSION } from "../support/versions.ts";
import { withReleaseServer } from "./support/release_server.ts";

const BROKEN = VERSION.replace(/\d+$/, "99");
const BROKEN_SCRIPT = `#!/bin/sh
[ "$1" = --version ] && echo "fleet version ${BROKEN}, broken" && exit
echo "a start of the broken build" >&2
exit 1
`;

Deno.test("the system service reloads, restarts and rolls back the agent", (t) =>
  withReleaseServer(2, async ({ machines }, server) => {
    const [vm1, vm2] = [machines[0]!, machines[1]!];
    await server.install(vm1);
    await vm1.must(`fleet init --advertise-addr ${vm1.address}`);

    await t.step("a machine that is added over SSH gets the service too", async () => {
      await vm1.must(
        "mkdir -p /root/.ssh; ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519; echo 'StrictHostKeyChecking no' >/root/.ssh/config",
      );
      const key = (await vm1.must("cat /root/.ssh/id_ed25519.pub")).trim();
      await vm2.must(
        `install -d -m 700 /root/.ssh; echo '${key}' >/root/.ssh/authorized_keys; systemctl start ssh`,
      );
      const added = await vm1.must(`fleet machine add root@${vm2.address}`, {
        timeoutMs: 600_000,
      });
      assert.match(added, /This node joined a swarm as a worker\.\nvm2 is root@/);
      assert.equal(
        await vm1.must("fleet ssh vm2 -- systemctl is-active fleet"),
        "active\n",
      );
      assert.equal(await vm2.must("systemctl is-enabled fleet"), "enabled\n");
      await vm1.must("fleet service create --name web --replicas 2 box:1 sleep 3600");
      assert.equal(
        (await vm1.must("fleet service ls --format '{{.Name}} {{.Replicas}}'")).trim(),
        "web 2/2",
      );
    });

    await t.step("the unit shows the status, and a reload changes the log level", async () => {
      assert.match(await vm1.must("systemctl status fleet"), /API on \/run\/fleet/);
      await vm1.must("echo FLEET_LOG_LEVEL=debug >>/etc/default/fleet; systemctl reload fleet");
      await vm1.until("journalctl -u fleet | grep -q 'settings reloaded.*logLevel=debug'");
      assert.equal(await vm1.must("systemctl is-active fleet"), "active\n");
    });

    await t.step("a killed agent is restarted, and its containers keep running", async () => {
      const before = await vm2.must("docker ps -q --no-trunc");
      await vm2.must("systemctl kill -s KILL fleet");
      await vm2.until("systemctl is-active fleet");
      await vm1.until("[ $(fleet node ls --format '{{.Status}}' | grep -c Ready) = 2 ]");
      assert.equal(await vm2.must("docker ps -q --no-trunc"), before);
    });

    await t.step("an agent that hangs is restarted by the watchdog", async () => {
      await vm2.must(
        "systemctl stop fleet; mkdir -p /run/systemd/system/fleet.service.d; printf '[Service]\\nWatchdogSec=6\\n' >/run/systemd/system/fleet.service.d/quick.conf; systemctl daemon-reload; systemctl start fleet",
      );
      await vm2.must("systemctl kill -s STOP --kill-who=main fleet");
      await vm2.until("journalctl -u fleet | grep -q 'Watchdog timeout'", 60_000);
      await vm2.until("systemctl is-active fleet && fleet info >/dev/null", 60_000);
      // The later steps run with the watchdog that users have.
      await vm2.must(
        "rm /run/systemd/system/fleet.service.d/quick.conf && systemctl daemon-reload && systemctl restart fleet",
      );
    });

    await t.step("a build that does not start is rolled back by the unit's guard", async () => {
      await server.publish(BROKEN, BROKEN_SCRIPT);
      const { code, stderr } = await vm1.run(`fleet upgrade --yes --version ${BROKEN}`, {
        timeoutMs: 600_000,
      });
      assert.equal(code, 3, stderr);
      assert.match(
        stderr,
        new RegExp(`upgrade to fleet ${BROKEN} failed, and ${VERSION} runs again`),
      );
      assert.match(await vm1.must("journalctl -u fleet"), /a start of the broken build/);
    });
  }));
