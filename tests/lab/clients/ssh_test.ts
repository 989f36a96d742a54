/** Controls a fake agent and a fake `fleet` command through a real OpenSSH server on loopback. */
import assert from "node:assert/strict";
import { FakeAgent } from "@/cli/testing/fake_agent.ts";
import { testEngines } from "@/scripts/fetch_engine.ts";
import { fromRoot } from "@/scripts/run.ts";
import { capture } from "@/src/adapters/lab_hosts/process.ts";
import { until } from "../../support/until.ts";
import { freePort, withSshd } from "../support/sshd.ts";

const TOKEN = "SWMTKN-1-known-token";
const ANSWERS: Readonly<Record<string, unknown>> = {
  "/_ping": {},
  "/services": [],
  "/nodes": [],
  "/nodes/n1": { ManagerStatus: { Addr: "10.0.0.1:2377" } },
  "/info": { Swarm: { NodeID: "n1" } },
  "/swarm": { JoinTokens: { Worker: TOKEN, Manager: "" }, Version: { Index: 1 }, Spec: {} },
};

const fleet = (args: readonly string[], env: Record<string, string>) =>
  capture([
    Deno.execPath(),
    ...["run", "-A", "--quiet", "--no-check", "--unstable-http", "--unstable-net"],
    fromRoot("main.ts"),
    ...args,
  ], { env, timeoutMs: 180_000 });

Deno.test("fleet controls other machines over SSH", async (t) => {
  await withSshd(async ({ folder, port, path }) => {
    await using agent = new FakeAgent(({ path: asked }) =>
      ANSWERS[asked.replace(/^\/v[\d.]+/, "")]
    );
    const machine = `root@127.0.0.1:${port}`;
    const socket = agent.host.replace("unix://", "");

    await t.step(
      "--host ssh:// reaches that machine's agent, and leaves no tunnel",
      async () => {
        const env = { PATH: path, FLEET_REMOTE_SOCKET: socket };
        const list = await fleet(["-H", `ssh://${machine}`, "service", "ls"], env);
        assert.equal(list.code, 0, list.stderr);
        assert.match(list.stdout, /^ID +NAME/);
        await until("no tunnel is left", async () => {
          const { stdout } = await capture(["ps", "-eo", "args"]);
          return !stdout.includes(`.sock:${socket}`);
        });
      },
    );

    await t.step("Docker's client reaches the agent by the address that fleet names", async () => {
      const [engine] = await testEngines();
      const env = {
        PATH: `${engine}/bin:${path}`,
        FLEET_REMOTE_SOCKET: socket,
        FLEET_CONFIG: `${folder}/fleet`,
        DOCKER_CONFIG: `${folder}/docker`,
      };
      const created = await fleet(
        ["context", "create", "office", "--host", `ssh://${machine}`],
        env,
      );
      const address = `ssh://${machine}${socket}`;
      assert.ok(created.stderr.endsWith(` --docker host=${address}\n`), created.stderr);
      const script = `docker context create office --docker host=ssh://${machine}${socket}
docker --context office service ls`;
      const list = await capture(["sh", "-ec", script], { env, timeoutMs: 180_000 });
      assert.match(list.stdout, /^ID +NAME +MODE/m, list.stderr);
    });

    await t.step("a failed connection shows ssh's own message, and names the machine", async () => {
      const { code, stderr } = await fleet(
        ["-H", `ssh://root@127.0.0.1:${freePort()}`, "service", "ls"],
        { PATH: path },
      );
      assert.equal(code, 1);
      assert.match(stderr, /refused[^]*no SSH connection to root@127\.0\.0\.1/);
    });

    await t.step("machine add and rm run there, without the token in an argument", async () => {
      const env = { PATH: path, FLEET_HOST: agent.host };
      const added = await fleet(["machine", "add", "--no-install", machine], env);
      assert.equal(added.code, 0, added.stderr);
      assert.equal(added.stdout, "done\ndone\n");
      const removed = await fleet(["machine", "rm", "--yes", machine], env);
      assert.equal(removed.code, 0, removed.stderr);
      assert.equal(
        await Deno.readTextFile(`${folder}/called`),
        "join --token-file - 10.0.0.1:2377\ninfo --format node={{.Swarm.NodeID}}\n" +
          "info --format {{.Swarm.NodeID}} {{.Swarm.Managers}}\nleave --force\n",
      );
      assert.equal(await Deno.readTextFile(`${folder}/input`), `${TOKEN}\n`);
    });
  });
});
