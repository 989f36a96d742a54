/** The quick start, typed on a home server with a second machine. */
import assert from "node:assert/strict";
import { fromRoot } from "@/scripts/run.ts";
import { messageOf } from "@/src/base/errors.ts";
import { blocksOf, QUICK_START } from "../../../support/guide_blocks.ts";
import { until } from "../../../support/until.ts";
import { runBlock, type Shell } from "../guide_runner.ts";
import { loadProxyImage } from "../proxy_image.ts";
import type { HomeHost } from "./home_host.ts";
import { type HomeServer, PROJECTS } from "./home_server.ts";
import { runCronJobs } from "./neighbours.ts";

/**
 * Runs the page's blocks in the projects' folder, and the cron jobs after each. Needs two hosts.
 * An error ends with what `fleet doctor` says.
 */
export async function followQuickStart(server: HomeServer): Promise<void> {
  try {
    await runBlocks(server, (name, script) => server.host(name).run(["sh", "-c", script]));
  } catch (cause) {
    const { stdout } = await server.lab.try("h1", "doctor", "--quiet");
    throw new Error(`${messageOf(cause)}\nfleet doctor says:\n${stdout}`, { cause });
  }
}

async function runBlocks(server: HomeServer, shell: Shell): Promise<void> {
  const [h1, h2] = [server.host("h1"), server.host("h2")];
  await loadProxyImage(server.lab.lab.hosts);
  let join: string | undefined;
  for (const block of blocksOf(QUICK_START, await Deno.readTextFile(fromRoot(QUICK_START)))) {
    if (block.script.startsWith("fleet machine add")) {
      // Another test has the way over SSH. This is the page's other way.
      assert(join, "fleet init has printed no join command");
      await h2.sh(join);
      const page = () => h2.sh("curl -fsS -m 2 http://127.0.0.1:8081/");
      await until("the second machine serves the app", async () => /first page/.test(await page()));
    }
    if (block.hosts.length === 0) continue;
    const said = await runBlock(server.lab, block, PROJECTS, shell);
    if (block.script.includes("x-domains") && server.has("web server")) await meetWebServer(h1);
    if (block.script.startsWith("fleet init")) {
      join = /fleet join .*/.exec(said)?.[0];
      await server.deployNeighbours();
    }
    if (!block.file) await runCronJobs(h1);
  }
  assert.match(await h1.sh("fleet node ls"), /h2 +Ready/);
}

/** `fleet up` names the program at port 80, and the person ends it, as the page says. */
async function meetWebServer(host: HomeHost): Promise<void> {
  const cwd = `${PROJECTS}/hello`;
  await until("fleet up names the web server", async () => {
    const said = await host.sh("fleet up", { cwd });
    assert.doesNotMatch(said, /https:\/\/hello\.lan\n/);
    return /nginx \(pid \d+\) has port 80 on node h1: stop it/.test(said);
  }, 120_000);
  await host.sh("kill $(cat /run/nginx/pid)");
}
