import assert from "node:assert/strict";
import { GitServer } from "../../../../tests/support/repos/git_server.ts";
import { SERVICE_UMASK } from "../../../base/service_settings.ts";
import type { RepoAccess } from "../model/repo.ts";
import { must } from "../../../adapters/lab_hosts/process.ts";
import { checkOut, newestCommit } from "./git.ts";
import { needing } from "../../../../tests/support/needs.ts";

const { test } = needing("root", "git", "sshd");

const { signal } = new AbortController();

/** A Git server on ports of its own, so that other tests can run at the same time. */
async function withServer(run: (server: GitServer, folder: string) => Promise<void>) {
  const server = await GitServer.start("127.0.0.1", undefined, { http: 4181, ssh: 4123 });
  const folder = await Deno.makeTempDir({ prefix: "git-test-" });
  try {
    await run(server, folder);
  } finally {
    await server.close();
    await Deno.remove(folder, { recursive: true });
  }
}

test("a repository opens with its token or key only, and the server's key is pinned", async () => {
  await withServer(async (server, folder) => {
    const first = await server.push({ "web/compose.yaml": "one" });
    const http = { id: "r", url: server.http, secrets: { Token: `${server.token}\n` } };
    assert.deepEqual(await newestCommit(http, signal), { commit: first });
    const closed = newestCommit({ ...http, secrets: { Token: "wrong" } }, signal);
    await assert.rejects(closed, /needs a token that may read it/);
    await assert.rejects(newestCommit({ ...http, branch: "next" }, signal), /no branch next/);

    // A branch whose name merely ends with the requested branch's name is ignored.
    await server.push({ "web/compose.yaml": "other" }, "a/refs/heads/main");
    assert.equal((await newestCommit({ ...http, branch: "main" }, signal)).commit, first);

    const Key = await Deno.readTextFile(`${server.folder}/key`);
    const ssh: RepoAccess = { id: "r", url: server.ssh, secrets: { Key } };
    const { commit, hostKeys } = await newestCommit(ssh, signal);
    assert.equal(commit, first);
    const pinned = { ...ssh, hostKeys };
    assert.deepEqual(await checkOut(pinned, first, `${folder}/files`, signal), [
      "web/compose.yaml",
    ]);
    const second = await server.push({ "web/compose.yaml": "two" });
    await checkOut(pinned, second, `${folder}/files`, signal);
    assert.equal(await Deno.readTextFile(`${folder}/files/web/compose.yaml`), "two");
    await server.changeHostKey();
    await assert.rejects(newestCommit(pinned, signal), /is not the one that was pinned/);
  });
});

test("all users can read a checkout, whatever the agent's umask", async () => {
  await withServer(async (server, folder) => {
    await Deno.writeTextFile(`${server.folder}/work/run.sh`, "true", { mode: 0o755 });
    const commit = await server.push({ "web/page": "one" });
    const access = { id: "r", url: server.http, secrets: { Token: server.token } };
    const files = `${folder}/files`;
    const modes = () =>
      ["run.sh", "web", "web/page"].map((path) => Deno.statSync(`${files}/${path}`).mode! & 0o777);
    const before = Deno.umask(SERVICE_UMASK);
    try {
      await checkOut(access, commit, files, signal);
      assert.deepEqual(modes(), [0o755, 0o755, 0o644]);
      assert.equal(Deno.statSync(files).mode! & 0o777, 0o700);

      // This is how earlier versions left a checkout.
      await must(["chmod", "-R", "go=", files, `${files}.git`]);
      await checkOut(access, commit, files, signal);
      assert.deepEqual(modes(), [0o755, 0o755, 0o644]);
    } finally {
      Deno.umask(before);
    }
  });
});

test("a server cannot make git print more than 32 MiB", async () => {
  const commit = "a".repeat(40);
  let mib = 31;
  // Git's dumb protocol lists references as text. git prints all that end with the branch's name.
  await using server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, ({ url }) => {
    if (url.endsWith("/HEAD")) return new Response("ref: refs/heads/main\n");
    const kib = `${commit}\trefs/heads/`.padEnd(1_007, "x") + "/refs/heads/main\n";
    return new Response(`${commit}\trefs/heads/main\n${kib.repeat(mib * 1024)}`);
  });
  const url = `http://127.0.0.1:${server.addr.port}/a.git`;
  const ask = () => newestCommit({ id: "r", url, branch: "main", secrets: {} }, signal);
  assert.deepEqual(await ask(), { commit });
  mib = 33;
  await assert.rejects(ask(), { kind: "invalid", message: /more than 32 MiB/ });
});
