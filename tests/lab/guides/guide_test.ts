/**
 * Runs the commands of README.md and docs/reference on three hosts, page by page.
 * `guide_blocks.ts` documents the annotations that say where each code block runs.
 * `quick_start_test.ts` and `home/guides_*` run the pages of docs/guides.
 */
import assert from "node:assert/strict";
import { fromRoot } from "@/scripts/run.ts";
import { capture } from "@/src/adapters/lab_hosts/process.ts";
import { type FleetLab, withFleetLab } from "../support/fleet_lab.ts";
import { blocksOf, guidePages, GUIDES } from "../../support/guide_blocks.ts";
import { until } from "../../support/until.ts";
import { runBlock, type Shell } from "../support/guide_runner.ts";
import { loadProxyImage } from "../support/proxy_image.ts";
import { writeFleetOfLab } from "../support/typed.ts";

const NAME = "guide";
const AGENT_ARGS = ["--ui-addr", "127.0.0.1:2380", "--metrics-addr", "127.0.0.1:9323"];
/** The compose file that README.md deploys. */
const COMPOSE = `services:
  db: { image: "busybox:latest", command: sleep 100000, stop_grace_period: 1s }
`;

/** Makes a host leave its cluster, because each page begins with nodes outside any cluster. */
async function leave(lab: FleetLab, name: string): Promise<void> {
  let said = "";
  await until(`${name} is in no cluster`, async () => {
    const format = ["--format", "{{.Swarm.LocalNodeState}}"];
    if ((await lab.try(name, "info", ...format)).stdout === "inactive\n") return true;
    const { stdout, stderr } = await lab.try(name, "leave", "--force");
    said += stdout + stderr;
    return false;
  }, 120_000).catch((error) => assert.fail(`${error}: ${said}`));
}

/** Runs a script on a host, or on the machine with the lab. */
const shellOf = (lab: FleetLab, folder: string): Shell => (name, script) => {
  const [argv, timeoutMs] = [["sh", "-c", script], 300_000];
  if (name !== "here") return lab.host(name).exec(argv, { timeoutMs });
  return capture(argv, { timeoutMs, env: { PATH: `${folder}/bin:${Deno.env.get("PATH")}` } });
};

Deno.test("the guide's commands work as described", async (t) => {
  const folder = await Deno.makeTempDir({ prefix: "fleet-guide-" });
  try {
    await writeFleetOfLab(`${folder}/bin`, NAME);
    await Deno.writeTextFile(`${folder}/compose.yaml`, COMPOSE);
    await withFleetLab(NAME, 3, async (lab) => {
      await loadProxyImage([lab.host("h1")]);
      for (const page of await guidePages()) {
        const text = await Deno.readTextFile(fromRoot(page));
        const blocks = blocksOf(page, text).filter(({ hosts }) => hosts.length > 0);
        if (blocks.length === 0 || page.startsWith(GUIDES)) continue;
        await t.step(`${page}: ${blocks.length} blocks`, async () => {
          try {
            for (const block of blocks) await runBlock(lab, block, folder, shellOf(lab, folder));
          } finally {
            for (const { name } of lab.lab.hosts) await leave(lab, name);
          }
        });
      }
    }, { agentArgs: AGENT_ARGS });
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});
