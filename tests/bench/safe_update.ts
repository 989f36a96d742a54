import { fetchCompose } from "@/scripts/fetch_compose.ts";
import { realClock } from "@/src/adapters/host/real_clock.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { sleep } from "@/src/base/clock.ts";
import { withFleetLab } from "../lab/support/fleet_lab.ts";
import { sh, volumesOf } from "../lab/support/power_cuts.ts";
import { REGISTRY_SETTINGS } from "../lab/support/registry.ts";
import { UpdatedShop } from "../lab/support/updated_shop.ts";
import { until } from "../support/until.ts";
import { printTable } from "./figures.ts";

/** A table of that size has files of 1 GB, and the rows of the last minute are in its last one. */
const GROW = (from: number, to: number) =>
  `cd "$0/shop_db/_data"; for i in $(seq ${from} ${
    to - 1
  }); do yes $i | head -c 1G >segment.$i; done; sync`;
const TOUCH =
  `cd "$0/shop_db/_data"; while [ ! -e "$0.done" ]; do echo row >>segment.0; sleep 1; done`;

/**
 * Measures how long an app with PostgreSQL takes no rows while it gets a new image: by a safe update
 * on the machine's file system and on XFS, and by `docker compose pull` and `up -d`.
 */
export async function run(): Promise<void> {
  const compose = await fetchCompose();
  const rows = [["data", "file system", "fleet stack update", "whole command", "Docker Compose"]];
  for (const fs of ["as the machine", "xfs"]) {
    await withFleetLab("benchsafe", 1, async (lab) => {
      const host = lab.host("h1");
      if (fs === "xfs") {
        // fleet's own folder must be on the file system of the volumes.
        await host.stop("agent");
        await host.stop("dockerd");
        const mount =
          'truncate -s 20G "$0.disk"; mkfs.xfs -q "$0.disk"; mount -o loop "$0.disk" "$0"';
        await sh(host, mount, `${host.layout.folder}/docker`);
        await host.startEngine();
        await host.startAgent();
      }
      await lab.form();
      await using shop = await UpdatedShop.start(lab, { data: "h1" });
      await shop.must("up");
      shop.visit();
      const outage = async (update: () => Promise<unknown>) => {
        await shop.push("good");
        await shop.serving();
        shop.longestGapMs = 0;
        const beganMs = performance.now();
        await update();
        const wholeMs = performance.now() - beganMs;
        await shop.serving();
        return [shop.longestGapMs, wholeMs].map((ms) => `${(ms / 1000).toFixed(1)} s`);
      };
      const own: string[][] = [];
      for (const [from, to] of [[0, 1], [1, 10]] as const) {
        await sh(host, GROW(from, to), volumesOf(host));
        const writer = sh(host, TOUCH, volumesOf(host));
        await sleep(realClock, 3_000);
        const [gap, whole] = await outage(() => shop.must("stack update shop"));
        await sh(host, 'touch "$0.done"', volumesOf(host));
        await writer;
        await sh(host, 'rm "$0.done"', volumesOf(host));
        own.push([`${to} GB`, fs, gap!, whole!]);
        console.log(own.at(-1)!.join("  "));
      }
      await shop.must("down");
      await until(
        "the node has removed the app's network",
        async () => (await host.docker(["network", "inspect", "shop_default"])).code !== 0,
      );
      const env = {
        ...host.env(),
        DOCKER_HOST: `unix://${host.layout.engineSocket}`,
        DOCKER_CONFIG: shop.login,
      };
      const theirs = (...args: string[]) =>
        must([compose, ...args], { cwd: shop.folder, env, timeoutMs: 120_000 });
      await theirs("up", "-d");
      const [gap] = await outage(
        async () => [await theirs("pull", "app"), await theirs("up", "-d")],
      );
      rows.push(...own.map((row) => [...row, gap!]));
    }, { engineSettings: REGISTRY_SETTINGS });
  }
  printTable(rows);
}
