import assert from "node:assert/strict";
import type { ApiService } from "@/src/client/api_types.ts";
import type { FleetLab } from "../support/fleet_lab.ts";
import { startLoad } from "../support/http_load.ts";
import { until } from "../../support/until.ts";
import { loadNetworkImage, NETWORK_IMAGE } from "../support/network_image.ts";
import { withSharedCluster } from "../support/shared_cluster.ts";

const COOLDOWN_MS = 10_000;

/**
 * A CGI script that burns CPU on every request. The health check requests a static file instead.
 */
const WORK =
  `i=0; while [ $i -lt 500 ]; do i=$((i+1)); done; printf "Content-Type: text/plain\\r\\n\\r\\nok\\n"`;
const SERVE = [
  "busybox mkdir -p /www/cgi-bin; echo ok >/www/alive",
  `echo '#!/bin/sh' >/www/cgi-bin/index.cgi; echo '${WORK}' >>/www/cgi-bin/index.cgi`,
  "busybox chmod +x /www/cgi-bin/index.cgi; exec httpd -f -p 80 -h /www",
].join("; ");
const STACK = JSON.stringify({
  version: "3.8",
  services: {
    web: {
      image: NETWORK_IMAGE,
      command: ["sh", "-c", SERVE],
      ports: ["8080:80"],
      stop_grace_period: "1s",
      healthcheck: { test: ["CMD", "curl", "-sf", "http://127.0.0.1/alive"], interval: "4s" },
      deploy: {
        replicas: 1,
        resources: { limits: { cpus: "0.2" } },
        labels: {
          "fleet.replicas.max": "2",
          "fleet.target.cpu": "50%",
          "fleet.replicas.cooldown": `${COOLDOWN_MS / 1000}s`,
        },
      },
    },
  },
}).replaceAll("$", "$$$$");

const serviceOf = (lab: FleetLab, name: string) =>
  lab.get<ApiService>("h1", `/v1.41/services/${name}`);

const replicas = ({ Spec }: ApiService) => Spec.Mode?.Replicated?.Replicas;

/** Sends requests for as long as the callback `during` runs. Returns all answers except "ok". */
async function askMeanwhile(
  lab: FleetLab,
  url: string,
  during: () => Promise<void>,
): Promise<string[]> {
  let goesOn = true;
  const asking = (async () => {
    const wrong: string[] = [];
    while (goesOn) {
      const { stdout, stderr } = await lab.host("h2").exec(["curl", "-sS", "-m", "10", url]);
      if (stdout !== "ok\n") wrong.push(stdout + stderr);
      await new Promise((resolve) => setTimeout(resolve, 500));
    }
    return wrong;
  })();
  try {
    await during();
  } finally {
    goesOn = false;
    await asking;
  }
  return await asking;
}

Deno.test("replicas follow a load that rises and falls, without a failed request", async () => {
  await withSharedCluster({ hosts: 2, managers: 1 }, async (lab) => {
    await loadNetworkImage(lab.lab.hosts);
    const deploy = async () => {
      const flags = ["stack", "deploy", "--resolve-image", "never", "-c", "-", "shop"];
      const { code, stderr } = await lab.tryDocker("h1", flags, STACK);
      assert.equal(code, 0, stderr);
      return stderr;
    };
    await deploy();
    await lab.converged("shop_web", 1);
    const changes: number[] = [];
    let last = 1;
    const reaches = async (count: number) => {
      let seen: ApiService | undefined;
      await until(
        `${count} replicas`,
        async () => {
          seen = await serviceOf(lab, "shop_web");
          if (replicas(seen) !== last) changes.push(Date.parse(seen.Scaling?.ChangedAt ?? ""));
          last = replicas(seen) ?? 0;
          return last === count;
        },
        60_000,
        200,
      ).catch((error) => {
        throw new Error(`${error.message}: ${JSON.stringify(seen?.Scaling)}`);
      });
      await lab.converged("shop_web", count);
    };

    const address = `${lab.host("h1").address}:8080`;
    // The mesh gets a task a moment after the manager has seen it run.
    const ask = ["curl", "-sf", "-m", "10", `http://${address}/alive`];
    await until("the first answer", async () => (await lab.host("h2").exec(ask)).code === 0);
    const wrong = await askMeanwhile(lab, `http://${address}/alive`, async () => {
      const load = await startLoad(lab.host("h2"), { connections: 3, targets: [address] });
      await reaches(2);
      const busy = await serviceOf(lab, "shop_web");
      assert.match(
        busy.Scaling?.Change ?? "",
        /^from 1 to 2 replicas: CPU is at \d+%, target 50%$/,
      );
      // The compose file still specifies one replica, but redeploying keeps the current replica
      // count.
      assert.match(await deploy(), /keeps its 2 replicas/);
      await lab.converged("shop_web", 2);
      const { good, bad, failures } = await load.stop();
      assert.equal(bad, 0, JSON.stringify(failures));
      assert.ok(good > 10);
      await reaches(1);
    });
    assert.deepEqual(wrong, []);
    assert.ok(changes.length === 2 && changes[1]! - changes[0]! >= COOLDOWN_MS, `${changes}`);
    const pretty = await lab.fleet("h1", "service", "inspect", "--pretty", "shop_web");
    assert.match(pretty, /Last Change:\s+from 2 to 1 replicas: CPU is at \d+%, target 50%/);

    const create = ["service", "create", "--detach", "--name", "web", "busybox:latest"];
    await lab.fleet("h1", ...create, "sleep", "100000");
    for (
      const line of [
        "fleet service update --replicas-min 2 --replicas-max 10 --target-cpu 60% web",
        "fleet service inspect --pretty web",
      ]
    ) {
      const { code, stderr } = await lab.host("h1").exec(["sh", "-c", line]);
      assert.equal(code, 0, stderr);
    }
    await lab.converged("web", 2);
  });
});
