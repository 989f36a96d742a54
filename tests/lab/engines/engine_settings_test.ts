import assert from "node:assert/strict";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { imageArchive } from "@/src/adapters/lab_hosts/image.ts";
import { type FleetLab, withFleetLab } from "../support/fleet_lab.ts";
import { until } from "../../support/until.ts";
import { create, inside, insideMust } from "../support/in_services.ts";
import { loadNetworkImage, NETWORK_IMAGE } from "../support/network_image.ts";

const MODE = "com.docker.network.bridge.gateway_mode_ipv4";

async function engineMajor(): Promise<number> {
  const { stdout } = await new Deno.Command("dockerd", { args: ["--version"] }).output();
  return Number(/version (\d+)/.exec(new TextDecoder().decode(stdout))?.[1]);
}

/**
 * Serves a page on a host, outside every network of the cluster. Returns a command that requests
 * the page.
 */
async function serveOutside(lab: FleetLab, host: string): Promise<string> {
  const { address } = lab.host(host);
  const script = "mkdir -p /run/outside; echo outside >/run/outside/index.html; " +
    `busybox httpd -p ${address}:8088 -h /run/outside`;
  assert.equal((await lab.host(host).exec(["sh", "-c", script])).code, 0);
  return `curl -sS -m 3 http://${address}:8088/`;
}

/**
 * Adds the rules that Docker Engine 29 creates for its bridges with `firewall-backend: nftables`.
 * The rules drop packets that reach a bridge from other devices. They let replies through, and also
 * any packet to a network in the mode `nat-unprotected`.
 */
async function filterLikeEngine29(host: LabHost): Promise<void> {
  const { stdout: ids } = await host.docker(["network", "ls", "-q", "--filter", "driver=bridge"]);
  const { stdout } = await host.docker(["network", "inspect", ...ids.trim().split("\n")]);
  const networks = JSON.parse(stdout) as { Options: Record<string, string> }[];
  const rules = networks.flatMap(({ Options }) => {
    const device = `"${Options["com.docker.network.bridge.name"]}"`;
    const mode = Options[MODE];
    return [
      `oifname ${device} ct state established,related accept`,
      `oifname ${device} iifname ${device} accept`,
      `oifname ${device} ${mode === "nat-unprotected" ? "accept" : "drop"}`,
    ];
  });
  const chain = ["type filter hook forward priority filter; policy accept;", ...rules].join("\n");
  const script = `table ip docker-bridges {\nchain filter-FORWARD {\n${chain}\n}\n}\n`;
  const { code, stderr } = await host.exec(["nft", "-f", "-"], {
    stdin: new TextEncoder().encode(script),
  });
  assert.equal(code, 0, stderr);
}

Deno.test("services work on engines with unusual settings", async (t) => {
  const major = await engineMajor();
  // Engines before 27 have no gateway modes, and the oldest versions reject this setting.
  const engineSettings = major < 27
    ? {}
    : { "default-network-opts": { bridge: { [MODE]: "routed" } } };
  await withFleetLab("settings", 2, async (lab) => {
    await lab.form();
    await loadNetworkImage(lab.lab.hosts);
    const sleep = ["sleep", "100000"];

    await t.step(
      "containers reach the outside unless all their networks are internal",
      async () => {
        const ask = await serveOutside(lab, "h2");
        const make = ["network", "create", "--driver", "overlay"];
        await lab.docker("h1", ...make, "--internal", "--attachable", "a-inner");
        await lab.docker("h1", ...make, "b-outer");
        const here = ["--constraint", "node.hostname==h1"];
        await create(lab, "both", ["a-inner", "b-outer"], here, sleep);
        await create(lab, "inner", ["a-inner"], here, sleep);
        await create(lab, "outer", ["b-outer"], here, sleep);
        for (const name of ["both", "inner", "outer"]) await lab.converged(name, 1);
        assert.equal(await insideMust(lab, "outer", "h1", ask), "outside");
        assert.equal(await insideMust(lab, "both", "h1", ask), "outside");
        assert.notEqual((await inside(lab, "inner", "h1", ask)).code, 0);
        await insideMust(lab, "inner", "h1", "getent hosts both");
        if (major >= 28) {
          await lab.docker("h1", "network", "create", "--opt", `${MODE}=nat`, "own");
          const networks = ["--network", "a-inner", "--network", "own"];
          await lab.docker("h1", "run", "-d", "--name", "mixed", ...networks, NETWORK_IMAGE);
          const found = await lab.docker("h1", "exec", "mixed", "sh", "-c", ask);
          assert.equal(found.trim(), "outside");
          await lab.docker("h1", "rm", "-f", "mixed");
        }
        await lab.fleet("h1", "service", "rm", "both", "inner", "outer");
      },
    );

    await t.step("an image for another architecture is refused with the reason", async () => {
      await lab.host("h1").loadImage(
        await imageArchive({
          reference: "far:1",
          files: [],
          command: ["true"],
          architecture: "s390x",
        }),
      );
      const flags = ["--detach", "--no-resolve-image", "--constraint", "node.hostname==h1"];
      await lab.docker("h1", "service", "create", ...flags, "--name", "far", "far:1");
      await until("the reason is told", async () => {
        const { stdout } = await lab.try("h1", "service", "ps", "--no-trunc", "far");
        return /image has no variant for linux\/\w+ on 1 node/.test(stdout);
      });
      await lab.fleet("h1", "service", "rm", "far");
    });

    await t.step("with live-restore, a task outlives a restart of its engine", async () => {
      const host = lab.host("h1");
      await host.stop("dockerd");
      await host.startEngine({ settings: { ...engineSettings, "live-restore": true } });
      await lab.docker("h1", "network", "create", "--driver", "overlay", "live");
      const on = (name: string) => ["--constraint", `node.hostname==${name}`];
      const serve = ["sh", "-c", "echo alive >/www/index.html; exec httpd -f -p 80 -h /www"];
      await create(lab, "kept", ["live"], [...on("h1"), "--publish", "8081:80"], serve);
      await create(lab, "asker", ["live"], on("h2"), sleep);
      for (const name of ["kept", "asker"]) await lab.converged(name, 1);
      const started = async () => {
        const id = (await lab.docker("h1", "ps", "-q", "--filter", "name=kept")).trim();
        return await lab.docker("h1", "inspect", "-f", "{{.Id}} {{.State.StartedAt}}", id);
      };
      const answers = async () => {
        for (const address of ["kept", `${host.address}:8081`]) {
          await until(`${address} answers`, async () => {
            const { stdout } = await inside(lab, "asker", "h2", `curl -sS -m 3 http://${address}/`);
            return stdout.trim() === "alive";
          });
        }
      };
      const before = await started();
      await host.stop("dockerd");
      await answers();
      await host.startEngine();
      await answers();
      await insideMust(lab, "kept", "h1", "getent hosts asker");
      await lab.converged("kept", 1);
      assert.equal(await started(), before);
      await lab.fleet("h1", "service", "rm", "kept", "asker");
      await until("the container is removed", async () => {
        return (await lab.docker("h1", "ps", "-q", "--filter", "name=kept")).trim() === "";
      });
    });

    await t.step(
      "services work on an engine that filters by nftables and remaps users",
      async () => {
        const host = lab.host("h2");
        await host.stop("dockerd");
        const rules = "iptables -P FORWARD ACCEPT; iptables -F; iptables -X; iptables -t nat -F; " +
          "nft add table ip docker-bridges";
        await host.exec(["sh", "-c", rules]);
        await host.startEngine({ settings: { iptables: false, "userns-remap": "default" } });
        await loadNetworkImage([host]);
        assert.equal((await lab.tryDocker("h1", ["secret", "create", "pw", "-"], "hush")).code, 0);
        await create(
          ...[lab, "web", []] as const,
          [
            ...["--constraint", "node.hostname==h2", "--publish", "8080:80"],
            ...["--secret", "source=pw,target=pw,uid=33,gid=34,mode=0400"],
          ],
          ["sh", "-c", "echo inside >/www/index.html; exec httpd -f -p 80 -h /www"],
        );
        await lab.converged("web", 1);
        const look = "cat /run/secrets/pw; busybox stat -c ' %u %g %a' /run/secrets/pw";
        assert.equal(await insideMust(lab, "web", "h2", look), "hush 33 34 400");
        await filterLikeEngine29(host);
        await until("the published port answers from outside", async () => {
          const ask = ["curl", "-sS", "-m", "3", `http://${host.address}:8080/`];
          return (await lab.host("h1").exec(ask)).stdout.trim() === "inside";
        });
      },
    );
  }, { engineSettings });
});
