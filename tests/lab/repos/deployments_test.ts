import assert from "node:assert/strict";
import { GitServer } from "../../support/repos/git_server.ts";
import { withFleetLab } from "../support/fleet_lab.ts";
import { ownClient } from "../support/own_client.ts";
import { until } from "../../support/until.ts";

const service = (word: string) => `
    image: shop:latest
    build: { args: { WORD: ${word} }, secrets: [token] }
    init: true
    environment: { PASSWORD: "\${PASSWORD}" }
    configs: [page]
    deploy: { update_config: { monitor: 1s } }`;
const compose = (word: string, more = "") =>
  `services:
  web:${service(word)}${more}
configs: { page: { file: page.txt } }
secrets: { token: { file: token.txt } }
`;
const DOCKERFILE = `FROM busybox:latest
ARG WORD
RUN --mount=type=secret,id=token echo $WORD >/word; echo "$((6*7)) $(cat /run/secrets/token)"
CMD ["sh", "-c", "grep -qv broken /page && exec sleep 9999"]
`;
const project = (name: string, text: string) => ({
  [`${name}/compose.yaml`]: text,
  [`${name}/Dockerfile`]: DOCKERFILE,
  [`${name}/page.txt`]: "first\n",
  [`${name}/token.txt`]: "hunter2",
});

Deno.test("a deployment runs its own build, is recorded, and can be restored", async (t) => {
  await withFleetLab("deployments", 1, async (lab) => {
    const host = lab.host("h1");
    const server = await GitServer.start(host.address, async (command) => {
      const { code, stderr } = await host.exec(command, { timeoutMs: 60_000 });
      assert.equal(code, 0, stderr);
    });
    const { folder } = server;
    const fleet = (...args: string[]) => lab.fleet("h1", ...args);
    const inside = async (name: string, line = "cat /word") =>
      (await fleet("exec", `${name}.1`, "--", "sh", "-c", line)).trim();
    const deploy = async (files: Record<string, string>, ...flags: string[]) => {
      for (const [path, text] of Object.entries(files)) {
        await Deno.writeTextFile(`${folder}/${path}`, text);
      }
      const args = ["stack", "deploy", ...flags, "-c", `${folder}/own/compose.yaml`];
      return await host.exec(["env", `DOCKER_CONFIG=${folder}`, "fleet", ...args, "own"], {
        timeoutMs: 120_000,
      });
    };
    try {
      // This writes the settings by which docker finds buildx.
      await ownClient(host, folder, "version");
      await host.stop("agent");
      await host.startAgent(undefined, undefined, { DOCKER_CONFIG: folder });
      await lab.form({ managers: 1 });
      await Deno.writeTextFile(`${folder}/token`, server.token);
      await Deno.mkdir(`${folder}/own`);
      await server.push({
        ...project("prod", compose("red", `\n  side:${service("sky")}`)),
        ...project("staging", compose("tan")),
      });
      const token = ["--token-file", `${folder}/token`];
      const added = await lab.try("h1", "repo", "add", ...token, server.http);
      assert.equal(added.code, 0, added.stdout + added.stderr);

      await t.step("builds with one image name do not mix, and leave no tag behind", async () => {
        const names = ["prod_web", "prod_side", "staging_web"];
        const words = await Promise.all(names.map((name) => inside(name)));
        assert.deepEqual(words, ["red", "sky", "tan"]);
        const images = await fleet("image", "ls") + await lab.docker("h1", "images");
        assert.doesNotMatch(images, /fleet-build/);
      });

      await t.step("a deployment from Git has its warnings, output and result", async () => {
        assert.match(added.stderr, /prod: the variable.*PASSWORD.* not set/);
        const record = await fleet("stack", "history", "--log", "prod");
        assert.match(record, /by repo .*: converged\n[^]*PASSWORD.* not set[^]* 42 …/);
        assert.doesNotMatch(record, /hunter2/);
      });

      await t.step("a failed build is recorded, and unchanged builds replace nothing", async () => {
        await server.push({ "staging/Dockerfile": `${DOCKERFILE}RUN seq 3000; false\n` });
        const name = (await fleet("repo", "ls", "-q")).trim();
        assert.equal((await lab.try("h1", "repo", "sync", name)).code, 1);
        const record = await fleet("stack", "history", "--log", "staging");
        assert.match(record, /: aborted\n[^]* 7\n[^]* 3000\n/);
        assert.equal(await fleet("stack", "history", "--format", "{{.Version}}", "prod"), "1\n");
      });

      await t.step("the leader records the result if no client waits", async () => {
        const files = { ...project("own", compose("A")), "own/.env": "PASSWORD=a" };
        const { code, stderr } = await deploy(files, "--detach", "--quiet");
        assert.equal(code, 0, stderr);
        assert.doesNotMatch(stderr, / 42 /);
        await until(
          "the record has a result",
          async () =>
            /: converged\n[^]* 42 …/.test(await fleet("stack", "history", "--log", "own")),
        );
      });

      await t.step("a rollback restores the config, the variable and the image", async () => {
        const state = () => inside("own_web", "echo $(cat /word /page) $PASSWORD");
        const b = { "own/compose.yaml": compose("B"), "own/.env": "PASSWORD=b" };
        assert.equal((await deploy({ ...b, "own/page.txt": "second\n" })).code, 0);
        assert.equal((await deploy({ "own/page.txt": "broken\n" })).code, 3);
        await fleet("stack", "rollback", "--yes", "own");
        assert.equal(await state(), "B second b");
        await fleet("stack", "rollback", "--yes", "--to", "1", "own");
        assert.equal(await state(), "A first a");
        assert.equal(
          await fleet("stack", "history", "--format", "{{.Result}}", "own"),
          "converged\nconverged\nfailed\nconverged\nconverged\n",
        );
      });
    } finally {
      await server.close();
    }
  });
});
