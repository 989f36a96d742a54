import assert from "node:assert/strict";
import { GitServer } from "../../support/repos/git_server.ts";
import { withFleetLab } from "../support/fleet_lab.ts";
import { ownClient } from "../support/own_client.ts";

const COMPOSE = `services: { web: { build: { secrets: [path, word] }, init: true } }
secrets: { path: { environment: PATH }, word: { file: word.txt } }
`;
const DOCKERFILE = `FROM busybox:latest
RUN --mount=type=secret,id=path --mount=type=secret,id=word cat /run/secrets/* >/seen
CMD sleep 9999
`;

Deno.test("BuildKit gets a repository's PATH as a secret, and no program comes from it", async () => {
  await withFleetLab("build-secrets", 1, async (lab) => {
    const host = lab.host("h1");
    const server = await GitServer.start(host.address, async (command) => {
      const { code, stderr } = await host.exec(command, { timeoutMs: 60_000 });
      assert.equal(code, 0, stderr);
    });
    const { folder } = server;
    try {
      // This writes the settings by which docker finds buildx.
      await ownClient(host, folder, "version");
      await host.stop("agent");
      await host.startAgent(undefined, undefined, { DOCKER_CONFIG: folder });
      await lab.form({ managers: 1 });
      await Deno.writeTextFile(`${folder}/token`, server.token);
      await Deno.writeTextFile(`${folder}/docker`, `#!/bin/sh\n: >${folder}/started\n`, {
        mode: 0o755,
      });
      await server.push({
        "shop/compose.yaml": COMPOSE,
        "shop/Dockerfile": DOCKERFILE,
        "shop/.env": `PATH=${folder}\n`,
        "shop/word.txt": " hello",
      });
      const added = await lab.try(
        "h1",
        "repo",
        "add",
        "--token-file",
        `${folder}/token`,
        server.http,
      );
      await assert.rejects(Deno.stat(`${folder}/started`), Deno.errors.NotFound);
      assert.equal(added.code, 0, added.stdout + added.stderr);
      assert.equal(
        await lab.fleet("h1", "exec", "shop_web.1", "--", "cat", "/seen"),
        `${folder} hello`,
      );
    } finally {
      await server.close();
    }
  });
});
