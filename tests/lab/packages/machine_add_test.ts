/**
 * Tests that fleet can add a bare machine to the cluster and remove it again. The machine has only
 * Debian's base system and an SSH server.
 */
import assert from "node:assert/strict";
import { capture, must } from "@/src/adapters/lab_hosts/process.ts";
import { DebianMachine } from "../support/debian_machine.ts";
import { BINARY, withFleetLab } from "../support/fleet_lab.ts";
import { until } from "../../support/until.ts";

/** The machine's host name, as its engine reports it. */
const NAME = "h2";

/**
 * Calls `run` with a Debian machine and the folder that holds the SSH key of its user ann. The
 * machine runs an SSH server, and ann has full privileges.
 */
async function withMachine(run: (machine: DebianMachine, folder: string) => Promise<void>) {
  const machine = await DebianMachine.create();
  const folder = await Deno.makeTempDir({ prefix: "fleet-machine-" });
  try {
    await must(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", `${folder}/key`]);
    const key = (await Deno.readTextFile(`${folder}/key.pub`)).trim();
    const { code, stderr } = await machine.run(`set -e
      export DEBIAN_FRONTEND=noninteractive
      apt-get -q update
      apt-get -q install -y --no-install-recommends openssh-server sudo iproute2 iptables ipvsadm
      useradd --create-home --shell /bin/bash --password '*' ann
      echo 'ann ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/ann
      # As on Red Hat's systems.
      sed -i 's|secure_path=.*|secure_path = /sbin:/bin:/usr/sbin:/usr/bin|' /etc/sudoers
      install -d -o ann -g ann -m 700 /home/ann/.ssh
      echo '${key}' >/home/ann/.ssh/authorized_keys`);
    assert.equal(code, 0, stderr);
    await run(machine, folder);
  } finally {
    await machine.remove();
    await Deno.remove(folder, { recursive: true });
  }
}

Deno.test("machine add, ls, env, ssh, exec and rm over OpenSSH", async (t) => {
  await withMachine((machine, folder) =>
    withFleetLab("machine", 2, async (lab) => {
      // The new machine has no network or engine of its own, so it borrows them from the lab's host
      // h2.
      const { layout, address } = lab.host("h2");
      await lab.host("h2").stop("agent");
      await lab.fleet("h1", "init", "--advertise-addr", lab.host("h1").address);
      const sshd = machine.start("mkdir /run/sshd; exec /usr/sbin/sshd -D -o UsePAM=no -p 2222", {
        namespace: layout.namespace,
        name: NAME,
        engineSocket: layout.engineSocket,
      });
      const destination = `ann@${address}:2222`;
      await Deno.mkdir(`${folder}/bin`);
      await Deno.writeTextFile(
        `${folder}/bin/ssh`,
        `#!/bin/sh\nexec /usr/bin/ssh -F none -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=ERROR -i ${folder}/key "$@"\n`,
        { mode: 0o755 },
      );
      const fleet = (...args: string[]) =>
        capture([BINARY, ...args], {
          env: {
            ...lab.host("h1").env(),
            PATH: `${folder}/bin:${Deno.env.get("PATH")}`,
            // Clear any release server that is set in the developer's environment, so that the new
            // machine receives the build under test.
            FLEET_RELEASES: "",
          },
          timeoutMs: 300_000,
        });
      /** Runs a `fleet …` command line, given as one string exactly as the user guide shows it. */
      const typed = async (line: string) => {
        const { code, stdout, stderr } = await fleet(...line.split(" ").slice(1));
        assert.equal(code, 0, `${line}: ${stdout}${stderr}`);
        return { stdout, stderr };
      };
      const must = async (...args: string[]) => {
        const { code, stdout, stderr } = await fleet(...args);
        assert.equal(code, 0, `fleet ${args.join(" ")}: ${stdout}${stderr}`);
        return stdout;
      };
      const nodes = async () =>
        (await must("node", "ls", "--format", "{{.Hostname}} {{.Status}}")).trim();
      try {
        await until("sshd", async () => {
          const connection = await Deno.connect({ hostname: address, port: 2222 })
            .catch(() => undefined);
          connection?.close();
          return connection !== undefined;
        });

        await t.step("add installs this executable with install.sh, and joins", async () => {
          const { stdout, stderr } = await typed(`fleet machine add ${destination}`);
          assert.equal(
            stdout,
            `This node joined a swarm as a worker.\n${NAME} is ${destination}\n`,
          );
          assert.match(stderr, /Installed: fleet version/);
          assert.match(stderr, /Docker Engine [\d.]+\S* answers/);
          assert.doesNotMatch(stderr, /there is no .*sha256/);
          const info = await Deno.stat(machine.path("/usr/local/bin/fleet"));
          assert.deepEqual([info.mode! & 0o777, info.uid], [0o755, 0]);
          assert.match(await Deno.readTextFile(machine.path("/etc/group")), /^fleet:/m);
          await until("ready", async () => /^h2 Ready$/m.test(await nodes()), 60_000, 200);
        });

        await t.step("sudo finds fleet, although its path lacks /usr/local/bin", async () => {
          assert.match(await must("ssh", NAME, "sudo fleet --version"), /^fleet version/);
          // Earlier versions did not install this script, and `machine rm` must work without it.
          await must("ssh", NAME, "sudo rm /usr/sbin/fleet");
          assert.notEqual((await fleet("ssh", NAME, "sudo fleet --version")).code, 0);
        });

        await t.step("ls and env show its SSH address", async () => {
          assert.match((await typed("fleet machine ls")).stdout, /h2 /);
          const format = "{{.Name}} {{.SSH}} {{.Role}}";
          assert.equal(
            await must("machine", "ls", "--format", format),
            `h1  leader\n${NAME} ${destination} worker\n`,
          );
          assert.equal(
            await must("machine", "env", NAME),
            `export FLEET_HOST=ssh://${destination}\n`,
          );
        });

        await t.step("ssh runs a command on the node and returns its exit code", async () => {
          assert.equal(await must("ssh", NAME, "--", "id", "-un;", "hostname"), `ann\n${NAME}\n`);
          assert.equal((await fleet("ssh", NAME, "exit 42")).code, 42);
          // Let ann use the agent's socket, so that fleet can control this agent over SSH.
          const socket = "/run/fleet/fleet.sock";
          await must("ssh", NAME, `sudo chmod 777 ${socket}`);
          const self = await capture(
            [BINARY, "-H", `ssh://${destination}`, "info", "--format", "{{.Name}}"],
            { env: { PATH: `${folder}/bin:${Deno.env.get("PATH")}` }, timeoutMs: 180_000 },
          );
          assert.equal(self.stdout, `${NAME}\n`, self.stderr);
          assert.match((await typed("fleet ssh h2 -- df -h /")).stdout, / \/$/m);
        });

        await t.step("a context stores its SSH address under a name", async () => {
          const env = {
            PATH: `${folder}/bin:${Deno.env.get("PATH")}`,
            FLEET_CONFIG: `${folder}/contexts`,
          };
          const script = `
fleet() { "${BINARY}" "$@"; }
fleet context create office --host ssh://${destination}
fleet context use office
fleet info --format {{.Name}}`;
          const said = await capture(["sh", "-ec", script], { env, timeoutMs: 180_000 });
          assert.match(said.stdout, /^h2$/m, said.stderr);
        });

        await t.step("exec runs a command in a container there, from the manager", async () => {
          const create = ["service", "create", "-q", "-d", "--no-resolve-image", "--name", "web"];
          await must(
            ...create,
            "--constraint",
            `node.hostname==${NAME}`,
            "busybox",
            "sleep",
            "999",
          );
          await until(
            "the service runs",
            async () => {
              const ps = ["service", "ps", "--format", "{{.CurrentState}}", "web"];
              return (await must(...ps)).startsWith("Running");
            },
            60_000,
            200,
          );
          assert.equal(
            await must("exec", "web", "-e", "A=b c", "--", "sh", "-c", "echo $A"),
            "b c\n",
          );
          assert.equal((await fleet("exec", "web.1", "--", "sh", "-c", "exit 3")).code, 3);
          assert.notEqual((await typed("fleet exec web.1 -- hostname")).stdout, "");
        });

        await t.step("rm removes the node, and leaves only its volumes' data", async () => {
          await typed(
            "fleet service create -q --no-resolve-image --name db --stop-signal SIGKILL " +
              "--constraint node.hostname==h2 --mount source=rows,target=/data busybox sleep 9999",
          );
          const table = `${layout.folder}/docker/volumes/rows/_data/table`;
          await Deno.writeTextFile(table, "kept");
          const said = (await typed("fleet machine rm --yes --uninstall h2")).stdout;
          assert.match(
            said,
            /Node left the swarm\.\nfleet was uninstalled\.\nh2 was removed from the cluster\.\n/,
          );
          assert.equal(await nodes(), "h1 Ready");
          const left = await capture(
            [
              `${folder}/bin/ssh`,
              "-p",
              "2222",
              `ann@${address}`,
              "ls /usr/local/bin; cat /proc/[0-9]*/cmdline | tr '\\0' ' '",
            ],
          );
          assert.match(left.stdout, /sshd/);
          assert.doesNotMatch(left.stdout, /fleet|deno/, left.stderr);
          assert.equal((await lab.host("h2").docker(["ps", "-q"])).stdout, "");
          assert.equal(await Deno.readTextFile(table), "kept");
        });
      } finally {
        sshd.kill("SIGKILL");
        await sshd.status;
      }
    })
  );
});
