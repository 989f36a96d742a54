/** Compares two durations, so no other job runs beside this one. */
import assert from "node:assert/strict";
import { GitServer } from "../../support/repos/git_server.ts";
import { until } from "../../support/until.ts";
import { UI_ARGS } from "../support/dashboard_attacks.ts";
import { withFleetLab } from "../support/fleet_lab.ts";
import { callWebhook, web } from "./sample_repo.ts";

const MAX_EXTRA_SECONDS = 2;

async function timed(act: () => Promise<unknown>): Promise<number> {
  const began = performance.now();
  await act();
  return (performance.now() - began) / 1000;
}

Deno.test("a webhook deploys almost as fast as a command", async () => {
  await withFleetLab("webhook", 1, async (lab) => {
    await lab.form();
    const host = lab.host("h1");
    const server = await GitServer.start(host.address, async (command) => {
      const { code, stderr } = await host.exec(command, { timeoutMs: 60_000 });
      assert.equal(code, 0, stderr);
    });
    await using _ = { [Symbol.asyncDispose]: () => server.close() };
    const [file, token] = [`${server.folder}/by-hand.yaml`, `${server.folder}/token`];
    const deploy = async (version: string) => {
      await Deno.writeTextFile(file, web(version));
      await lab.fleet("h1", "stack", "deploy", "-q", "-c", file, "hand");
    };
    await deploy("1");
    await server.push({ "web/compose.yaml": web("1") });
    await Deno.writeTextFile(token, server.token);
    const flags = ["--token-file", token, "--every", "1h", "--webhook"];
    const added = await lab.fleet("h1", "repo", "add", ...flags, server.http);

    const byHand = await timed(() => deploy("2"));
    const commit = await server.push({ "web/compose.yaml": web("2") });
    const byGit = await timed(async () => {
      assert.equal(await callWebhook(host, /Its secret: (\S+)/.exec(added)![1]!), "204");
      await until("the commit runs", async () => {
        const state = await lab.fleet("h1", "repo", "ls", "--format", "{{.Commit}} {{.State}}");
        return state.includes(`${commit.slice(0, 7)} in step`);
      });
    });
    console.log(`by hand ${byHand.toFixed(1)} s, by webhook ${byGit.toFixed(1)} s`);
    assert(byGit < byHand + MAX_EXTRA_SECONDS, `${byGit} s after ${byHand} s by hand`);
  }, { agentArgs: UI_ARGS });
});
