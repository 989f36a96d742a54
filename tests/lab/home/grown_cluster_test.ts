/** An image that only the first machine's engine had reaches the machines that join later. */
import assert from "node:assert/strict";
import type { ClusterStatus } from "@/src/features/stacks/status/model/app_status.ts";
import { until } from "../../support/until.ts";
import { PROJECTS, withHomeServer } from "../support/home_server/home_server.ts";
import { idleService } from "../support/home_server/images.ts";

Deno.test("an app with a local image outlives the machine on which it began alone", () =>
  withHomeServer("grown", { hosts: 3 }, async (server) => {
    const h1 = server.host("h1");
    const h2 = server.host("h2");
    const cwd = `${PROJECTS}/site`;
    await h1.writeProject(cwd, { services: { web: { ...idleService(), image: "mine:1" } } });
    await h1.sh(
      `fleet init --advertise-addr ${h1.address}
      printf 'FROM busybox:latest\\nCOPY compose.yaml /built\\n' | docker build -q -t mine:1 -f - .
      fleet up`,
      { cwd },
    );
    const token = (await h1.sh("fleet join-token -q manager")).trim();
    for (const host of server.hosts.slice(1)) {
      await host.sh(`fleet join --token ${token} ${h1.address}`);
    }
    await until(
      "the status promises the move without a condition",
      async () => {
        const { Apps } = await server.lab.get<ClusterStatus>("h1", "/fleet/status");
        const [fate] = Apps[0]!.IfMachineDies;
        return fate?.Kind === "moves" && fate.IfPulled === undefined;
      },
      45_000,
      500,
    );
    await h1.labHost.crash();
    const others = server.hosts.slice(1);
    await until(
      "the app runs on another machine",
      async () => {
        const ids = await Promise.all(others.map((host) => host.sh("docker ps -qf name=site")));
        return ids.join("") !== "";
      },
      90_000,
      1_000,
    );
    assert.match(await h2.sh("fleet image ls"), /mine/);
  }));
