import assert from "node:assert/strict";
import { BINARY, withFleetLab } from "../support/fleet_lab.ts";
import { until } from "../../support/until.ts";

Deno.test("problems of a node with overlay networks are reported or avoided", async (t) => {
  await withFleetLab("trouble", 2, async (lab) => {
    await lab.form();
    const on = async (host: string, script: string) =>
      (await lab.host(host).exec(["sh", "-c", script])).stdout.trim();
    const create = async (name: string, ...flags: string[]) =>
      await lab.docker(
        "h1",
        ...["service", "create", "--detach", "--no-resolve-image", "--name", name],
        ...["--stop-grace-period", "1s", ...flags],
        ...["busybox:latest", "sleep", "100000"],
      );
    const network = async (name: string) => {
      await lab.docker("h1", "network", "create", "-d", "overlay", name);
      const option = '{{index .Options "com.docker.network.driver.overlay.vxlanid_list"}}';
      return (await lab.docker("h1", "network", "inspect", "--format", option, name)).trim();
    };
    const errors = async (service: string) =>
      await lab.fleet("h1", "service", "ps", "--no-trunc", "--format", "{{.Error}}", service);
    const told = async (service: string, sentence: RegExp) => {
      let last = "";
      const look = async () => sentence.test(last = await errors(service));
      await until(`${service}: ${sentence}`, look, 60_000, 200)
        .catch((error) => assert.fail(`${error}: ${last}`));
    };
    const h2 = ["--constraint", "node.hostname==h2"];

    await t.step("a task waits while another program has the data path's port", async () => {
      await network("blocked");
      const listen = 'Deno.listenDatagram({ transport: "udp", hostname: "0.0.0.0", port: 4789 });' +
        "await new Promise(() => setInterval(() => {}, 1000));";
      const holder = new Deno.Command("nsenter", {
        args: [
          ...["-t", String(lab.host("h2").pid("dockerd")), "-n", Deno.execPath()],
          ...["eval", "--unstable-net", listen],
        ],
        stdin: "null",
        stdout: "null",
      }).spawn();
      try {
        await until(
          "port 4789 is taken",
          async () => await on("h2", "ss -Hlun sport = :4789") !== "",
        );
        await create("waiting", "--network", "blocked", ...h2);
        await until(
          "the agent says it",
          async () =>
            /UDP port 4789 is taken by another program/.test(await lab.host("h2").log("agent")),
          60_000,
          200,
        );
      } finally {
        holder.kill("SIGKILL");
        await holder.status;
      }
      await lab.converged("waiting", 1);
    });

    await t.step("a task waits while another program's device has the network's VNI", async () => {
      const vni = await network("clash");
      await on("h2", `ip link add alien type vxlan id ${vni} dstport 4789 local 127.0.0.1`);
      await create("clashing", "--network", "clash", ...h2);
      await told("clashing", new RegExp(`VNI ${vni} is in use by device alien`));
      await on("h2", "ip link del alien");
      await lab.converged("clashing", 1);
    });

    await t.step(
      "the kernel computes the checksums while a peer does not answer",
      async () => {
        // Drop the probes that h1 sends to h2's name server. h1 then suspects that its own network
        // card corrupts packets, so h1 turns off checksum offloading. A rule in iptables' INPUT
        // would not do, because the agent opens that chain for names.
        await on(
          "h2",
          `nft 'add table inet own; add chain inet own in { type filter hook input priority 0; }'
          nft 'add rule inet own in iifname "fl-*" udp dport 53 drop'`,
        );
        const spread = ["--mode", "global", "--network", "wide"];
        const vni = await network("wide");
        await create("spread", ...spread);
        await lab.converged("spread", 2);
        const checksums = async () =>
          (await on("h1", `ethtool -k flx-${vni} | grep tx-checksumming`)).replace(/.*: /, "");
        await until("the kernel does it", async () => await checksums() === "off", 60_000, 200);
        await on("h2", "nft delete table inet own");
        await until(
          "the card computes checksums again",
          async () => await checksums() === "on",
          60_000,
          200,
        );
      },
    );

    await t.step(
      "a name server inside a network's subnet is reported, and new networks avoid its address",
      async () => {
        const subnetOf = async (name: string) => {
          const format = "{{(index .IPAM.Config 0).Subnet}}";
          return (await lab.docker("h1", "network", "inspect", "--format", format, name)).trim();
        };
        await network("early");
        const early = await subnetOf("early");
        await create("early", "--network", "early", ...h2);
        await lab.converged("early", 1);
        // Add two name servers to h2's resolv.conf. The first is in the subnet that the next
        // network would get. The second is in the subnet that the network "early" already uses.
        const third = Number(early.split(".")[2]);
        const servers = [`10.232.${third + 4}.9`, `10.232.${third}.9`];
        const lines = servers.map((address) => `nameserver ${address}\\n`).join("");
        await on("h2", `printf '${lines}' >>/etc/resolv.conf`);
        const { stdout } = await lab.try("h1", "doctor");
        assert.match(stdout, new RegExp(`name server ${servers[1]}: network early uses ${early}`));
        assert.doesNotMatch(stdout, new RegExp(`name server ${servers[0]}`));
        // Restart the agent to make it report its name servers immediately, instead of at the next
        // 20 s interval.
        const sessions = async () =>
          (await lab.host("h2").log("agent")).split("session with the managers").length;
        const before = await sessions();
        await lab.host("h2").stop("agent");
        await lab.host("h2").startAgent();
        await until("h2 has told them", async () => await sessions() > before);
        await network("late");
        assert.notEqual(await subnetOf("late"), `10.232.${third + 4}.0/22`);
        await lab.fleet("h1", "service", "rm", "early");
      },
    );

    await t.step(
      "thirty new networks at once on one node: all are ready, and no task is rejected",
      async () => {
        const names = Array.from({ length: 30 }, (_, i) => `many${i}`);
        for (const name of names) {
          await lab.docker("h1", "network", "create", "-d", "overlay", name);
        }
        await create("all", ...names.flatMap((name) => ["--network", name]), ...h2);
        // Create more services while the node is still setting up these networks.
        for (const name of names.slice(0, 10)) {
          await create(`${name}x`, "--network", name, ...h2);
        }
        await lab.converged("all", 1);
        for (const name of names.slice(0, 10)) {
          await lab.converged(`${name}x`, 1);
        }
        for (const service of ["all", "many0x", "many9x"]) {
          assert.deepEqual(
            (await lab.tasks(service)).map(({ Status }) => Status.State),
            ["running"],
          );
        }
        await lab.fleet(
          "h1",
          "service",
          "rm",
          "all",
          ...names.slice(0, 10).map((name) => `${name}x`),
        );
        await until(
          "no task is on the networks",
          async () => (await lab.try("h1", "network", "rm", ...names)).code === 0,
          60_000,
          1_000,
        );
      },
    );

    await t.step("a node without VXLAN gets no tasks with overlay networks", async () => {
      for (const service of ["waiting", "clashing", "spread"]) {
        await lab.docker("h1", "service", "rm", service);
      }
      await until("no devices", async () => await on("h2", "ls /sys/class/net | grep flx-") === "");
      // Simulate a kernel without the vxlan module.
      const folder = lab.host("h2").layout.folder;
      await Deno.mkdir(`${folder}/fake`);
      await Deno.writeTextFile(
        `${folder}/fake/ip`,
        `#!/bin/sh\ncase "$*" in *"type vxlan"*) echo "Error: Unknown device type." >&2; exit 2;; esac\n` +
          `exec ${await on("h2", "command -v ip")} "$@"\n`,
        { mode: 0o755 },
      );
      await lab.host("h2").stop("agent");
      const path = await on("h2", "echo $PATH");
      await lab.host("h2").startAgent([BINARY], [], { PATH: `${folder}/fake:${path}` });
      await until("the node says it", async () => {
        const { stdout } = await lab.try(
          "h1",
          "node",
          "inspect",
          "h2",
          "--format",
          "{{.Status.Message}}",
        );
        return /no VXLAN devices/.test(stdout);
      });
      await create("nowhere", "--network", "wide", ...h2);
      await told("nowhere", /no overlay networks on 1 node[:;] .*modprobe vxlan/);
      await create("somewhere", "--network", "wide", "--replicas", "2");
      await lab.converged("somewhere", 2);
      assert.deepEqual((await lab.containers("somewhere")).map(({ host }) => host), ["h1", "h1"]);
    });
  });
});
