/**
 * Tests a new user's first steps on machines that have only Debian's base system and Docker. The
 * user installs fleet from a release server and creates a cluster with three commands. Then tests
 * the system service (reload, restart after a crash, watchdog, start at boot), upgrading and
 * uninstalling.
 */
import assert from "node:assert/strict";
import { compileAs } from "../../scripts/compile.ts";
import { layOutRelease } from "../../scripts/release.ts";
import { must } from "../../src/adapters/lab_hosts/process.ts";
import { BINARY } from "../lab/support/fleet_lab.ts";
import { NEXT_VERSION, VERSION } from "../support/versions.ts";
import { releaseKeys } from "../support/release_keys.ts";
import { withVms } from "./support/vm_lab.ts";
import type { VmLab } from "./support/vm_lab.ts";

/** Calls `run` with a temporary folder, which the machines see and the release server serves. */
async function withReleases(run: (folder: string) => Promise<void>): Promise<void> {
  const folder = await Deno.makeTempDir({ prefix: "fleet-releases-" });
  try {
    await run(folder);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

/** Serves `folder` on the machines' network until disposed of. */
function serve({ network }: VmLab, folder: string): AsyncDisposable & { url: string } {
  const address = `${network.gateway}:80`;
  const [command, ...args] = network.enter(["busybox", "httpd", "-f", "-p", address, "-h", folder]);
  const server = new Deno.Command(command!, { args, stdin: "null" }).spawn();
  return {
    url: `http://${network.gateway}`,
    [Symbol.asyncDispose]: async () => {
      server.kill("SIGTERM");
      await server.status;
    },
  };
}

const GOOD = NEXT_VERSION;
const BROKEN = VERSION.replace(/\d+$/, "99");
const KEYS = releaseKeys();

/**
 * Adds a version to the release server. Only {@link GOOD} works; any other version exits with an
 * error at startup.
 */
async function writeRelease(output: string, version: string, releases: string): Promise<void> {
  const file = await Deno.makeTempFile();
  try {
    if (version === GOOD) await compileAs(version, file);
    else {
      await Deno.writeTextFile(
        file,
        `#!/bin/sh\n[ "$1" = --version ] && echo "fleet version ${version}, broken" && exit\necho "a start of the broken build" >&2\nexit 1\n`,
      );
    }
    await layOutRelease({ output, releases, version, executables: { x86_64: file }, ...KEYS });
  } finally {
    await Deno.remove(file);
  }
}

Deno.test("three new nodes run fleet as a system service on real kernels", async (t) => {
  await withReleases((folder) =>
    withVms({ count: 3, share: folder, memoryMb: 1200 }, async (lab) => {
      const [vm1, vm2, vm3] = lab.machines as [
        typeof lab.machines[0],
        typeof lab.machines[0],
        typeof lab.machines[0],
      ];
      await using server = serve(lab, folder);
      await layOutRelease({
        output: folder,
        releases: server.url,
        executables: { x86_64: BINARY },
        ...KEYS,
      });
      await must([
        "sh",
        "-c",
        `tar -C "$(dirname "$(command -v busybox)")" -cf ${folder}/image.tar busybox`,
      ]);

      await t.step("curl | sh installs it and starts the service", async () => {
        await Promise.all(lab.machines.map(async (machine) => {
          await machine.until("docker version", 120_000);
          await machine.must("docker import /mnt/host/image.tar box:1");
          if (machine === vm3) return;
          const said = await machine.must(
            `curl -fsSL ${server.url}/channels/install.sh | sh -s -- --yes 2>&1; systemctl is-active fleet; systemctl is-enabled fleet`,
            { timeoutMs: 600_000 },
          );
          assert.match(said, /active\nenabled\n$/);
        }));
      });

      await t.step("three commands make three nodes, and a service runs", async () => {
        await vm1.must(`fleet init --advertise-addr ${vm1.address}`);
        const token = (await vm1.must("fleet join-token -q worker")).trim();
        await vm2.must(`fleet join --token ${token} ${vm1.address}:2377`);
        // Install fleet on the third machine over SSH. This must also set up a service that starts
        // at boot.
        await vm1.must(
          "mkdir -p /root/.ssh; ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519; echo 'StrictHostKeyChecking no' >/root/.ssh/config",
        );
        const key = (await vm1.must("cat /root/.ssh/id_ed25519.pub")).trim();
        await vm3.must(
          `install -d -m 700 /root/.ssh; echo '${key}' >/root/.ssh/authorized_keys; systemctl start ssh`,
        );
        const added = await vm1.must(`fleet machine add root@${vm3.address}`, {
          timeoutMs: 600_000,
        });
        assert.match(added, /This node joined a swarm as a worker\.\nvm3 is root@/);
        assert.equal(
          await vm1.must("fleet ssh vm3 -- systemctl is-active fleet"),
          "active\n",
        );
        assert.equal(await vm3.must("systemctl is-enabled fleet"), "enabled\n");
        await vm1.must("fleet service create --name web --replicas 3 box:1 /busybox sleep 3600");
        assert.equal(
          (await vm1.must("fleet service ls --format '{{.Name}} {{.Replicas}}'")).trim(),
          "web 3/3",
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
        await vm1.until("[ $(fleet node ls --format '{{.Status}}' | grep -c Ready) = 3 ]");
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
        await writeRelease(folder, BROKEN, server.url);
        const { code, stderr } = await vm2.run(`fleet upgrade --yes --version ${BROKEN}`, {
          timeoutMs: 600_000,
        });
        assert.equal(code, 3, stderr);
        assert.match(
          stderr,
          new RegExp(`upgrade to fleet ${BROKEN} failed, and ${VERSION} runs again`),
        );
        assert.match(await vm2.must("journalctl -u fleet"), /a start of the broken build/);
      });

      await t.step("an upgrade reaches all nodes, and containers keep running", async () => {
        const containers = async () =>
          (await Promise.all(
            lab.machines.map((machine) => machine.must("docker ps -q --no-trunc")),
          )).join();
        const before = await containers();
        await writeRelease(folder, GOOD, server.url);
        const said = await vm1.must(`fleet upgrade --all --yes --from ${server.url}`, {
          timeoutMs: 600_000,
        }).catch(async (cause) => {
          const logs = lab.machines.map((machine) => machine.must("journalctl -u fleet -n 30"));
          throw new Error((await Promise.all(logs)).join("\n"), { cause });
        });
        assert.ok(said.endsWith(`vm1: ${VERSION} -> ${GOOD}\n\nAll done.\n`), said);
        for (const machine of lab.machines) {
          assert.match(await machine.must("fleet --version"), new RegExp(`^fleet version ${GOOD}`));
        }
        assert.equal(await containers(), before);
      });

      await t.step("after a power cut the node returns by itself", async () => {
        await vm3.powerOff();
        await vm1.until("fleet node ls --format '{{.Hostname}} {{.Status}}' | grep -q 'vm3 Down'");
        await vm3.powerOn();
        await vm1.until(
          "fleet node ls --format '{{.Hostname}} {{.Status}}' | grep -q 'vm3 Ready'",
          120_000,
        );
        await vm1.until("[ \"$(fleet service ls --format '{{.Replicas}}')\" = 3/3 ]");
      });

      await t.step("uninstall with --purge leaves the cluster and nothing behind", async () => {
        await vm3.must("sh /mnt/host/install.sh --uninstall --purge --yes");
        assert.notEqual((await vm3.run("ls /usr/local/bin/fleet /var/lib/fleet")).code, 0);
        assert.equal(await vm3.must("docker ps -q"), "");
        await vm1.until("fleet node ls --format '{{.Hostname}} {{.Status}}' | grep -q 'vm3 Down'");
      });
    })
  );
});
