/** An image that only the first machine's engine had reaches the machines that join later. */
import assert from "node:assert/strict";
import type { ClusterStatus } from "@/src/features/stacks/status/app_status.model.ts";
import { until } from "../../support/until.ts";
import { type HomeServer, PROJECTS, withHomeServer } from "../support/home_server/home_server.ts";
import { idleService } from "../support/home_server/images.ts";

/** Only containerd's store gives a digest to an image of `docker build`. */
const STORES = { "containerd's store": true, "the classic store": false };

for (const [store, isContainerd] of Object.entries(STORES)) {
  Deno.test(`an app with a local image of ${store} outlives the machine on which it began`, () => {
    const engineSettings = { features: { "containerd-snapshotter": isContainerd } };
    return withHomeServer("grown", { hosts: 3, engineSettings }, outliveFirstMachine);
  });
}

async function outliveFirstMachine(server: HomeServer): Promise<void> {
  const h1 = server.host("h1");
  const others = server.hosts.slice(1);
  const cwd = `${PROJECTS}/site`;
  await h1.writeProject(cwd, { services: { web: { ...idleService(), image: "mine:1" } } });
  // `service create` leaves the tag without a digest, as under Swarm.
  await h1.sh(
    `fleet init --advertise-addr ${h1.address}
    printf 'FROM busybox:latest\\nCOPY compose.yaml /built\\n' | docker build -q -t mine:1 -f - .
    printf 'FROM busybox:latest\\nCOPY compose.yaml /other\\n' | docker build -q -t tagged:1 -f - .
    fleet up
    fleet service create --quiet --name plain --init tagged:1 sleep 9999`,
    { cwd },
  );
  const token = (await h1.sh("fleet join-token -q manager")).trim();
  for (const host of others) await host.sh(`fleet join --token ${token} ${h1.address}`);
  const untilPromised = (app: string, IfPulled?: string) =>
    until(
      `the status promises the move of ${app}`,
      async () => {
        const { Apps } = await server.lab.get<ClusterStatus>("h1", "/fleet/status");
        const [fate] = Apps.find(({ Name }) => Name === app)!.IfMachineDies;
        return fate?.Kind === "moves" && fate.IfPulled === IfPulled;
      },
      45_000,
      500,
    );
  await untilPromised("site");
  await untilPromised("plain", "tagged:1");
  await h1.sh("fleet image push tagged:1");
  await untilPromised("plain");
  await h1.labHost.crash();
  for (const app of ["site", "plain"]) {
    await until(
      `${app} runs on another machine`,
      async () => {
        const ids = await Promise.all(others.map((host) => host.sh(`docker ps -qf name=${app}`)));
        return ids.join("") !== "";
      },
      90_000,
      1_000,
    );
  }
  assert.match(await server.host("h2").sh("fleet image ls"), /mine/);
}
