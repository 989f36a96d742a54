import assert from "node:assert/strict";
import { GitServer } from "@/tests/support/repos/git_server.ts";
import { SERVICE_UMASK } from "@/src/base/service_settings.ts";
import type { RepoAccess } from "../repo.model.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { checkOut, newestCommit } from "./git.ts";
import { needing } from "@/tests/support/needs.ts";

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

test("a checkout keeps no files of earlier commits", async () => {
  await withServer(async (server, folder) => {
    const access = { id: "r", url: server.http, secrets: { Token: server.token } };
    for (let version = 0; version < 10; version++) {
      const commit = await server.push({ "web/page": `version ${version}` });
      await checkOut(access, commit, `${folder}/files`, signal);
    }
    const list = ["cat-file", "--batch-all-objects", "--batch-check=%(objecttype)"];
    const objects = await must(["git", `--git-dir=${folder}/files.git`, ...list]);
    assert.equal(objects.match(/blob/g)?.length, 1);
  });
});

test("a checkout keeps few packs, although each large commit arrives as one", async () => {
  await withServer(async (server, folder) => {
    const access = { id: "r", url: server.http, secrets: { Token: server.token } };
    for (let version = 0; version < 8; version++) {
      const pages = Array.from({ length: 120 }, (_, page) => [`${page}`, `${version} ${page}`]);
      const commit = await server.push(Object.fromEntries(pages));
      await checkOut(access, commit, `${folder}/files`, signal);
    }
    const counts = await must(["git", `--git-dir=${folder}/files.git`, "count-objects", "-v"]);
    assert.ok(Number(/^in-pack: (\d+)/m.exec(counts)?.[1]) < 5 * 120, counts);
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

const { test: testLfs } = needing("root", "git", "git-lfs", "sshd");
const LFS = { ".gitattributes": "*.bin filter=lfs -text\n" };
const modules = (url: string, more = "") => ({
  ".gitmodules": `[submodule "a.b"]\npath = lib\nurl = ${url}\n${more}`,
});

test("nested submodules arrive over HTTP and SSH, are no stacks, and leave again", async () => {
  await withServer(async (server, folder) => {
    await server.link("lib", await server.push({ "compose.yaml": "inner" }));
    await server.link(
      "lib",
      await server.push({ "compose.yaml": "middle", ...modules("../home.git") }),
    );
    const commit = await server.push({ "compose.yaml": "" });
    const Key = await Deno.readTextFile(`${server.folder}/key`);
    const http = { id: "http", url: server.http, secrets: { Token: server.token } };
    for (const access of [http, { id: "ssh", url: server.ssh, secrets: { Key } }]) {
      const files = `${folder}/${access.id}`;
      assert.deepEqual(await checkOut(access, commit, files, signal), [".gitmodules", "lib"]);
      assert.equal(await Deno.readTextFile(`${files}/lib/compose.yaml`), "middle");
      assert.equal(await Deno.readTextFile(`${files}/lib/lib/compose.yaml`), "inner");
    }
    const get = async (files: Record<string, string>) =>
      await checkOut(http, await server.push(files), `${folder}/http`, signal);
    await get(modules("../home.git", "update = none\n"));
    for (const path of ["http/lib", "http.git/submodules"]) {
      assert.deepEqual([...Deno.readDirSync(`${folder}/${path}`)], []);
    }
    await server.link("lib", "1".repeat(40));
    await assert.rejects(get(modules("../home.git")), /submodule lib: its server lacks the commit/);
    await assert.rejects(get({ ".gitmodules": "" }), /submodule lib has no address/);
  });
});

testLfs("files of Git LFS arrive whole, and their old versions leave the disk", async () => {
  await withServer(async (server, folder) => {
    const access = { id: "r", url: server.http, secrets: { Token: server.token } };
    for (const text of ["one", "two", "two"]) {
      const commit = await server.push({
        ...LFS,
        ".lfsconfig": "[lfs]\nfetchexclude = *\n",
        "web/a.bin": await server.storeLarge(text),
      });
      await checkOut(access, commit, `${folder}/files`, signal);
      assert.equal(await Deno.readTextFile(`${folder}/files/web/a.bin`), text);
    }
    const kept = await must(["find", `${folder}/files.git/lfs/objects`, "-type", "f"]);
    assert.equal(kept.trim().split("\n").length, 1);
  });
});

testLfs("a token goes to no other server of a submodule or of Git LFS", async () => {
  const logins: (string | null)[] = [];
  await using other = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    ({ headers }) => {
      logins.push(headers.get("authorization"));
      return new Response("", { status: 401, headers: { "www-authenticate": "Basic" } });
    },
  );
  const url = `http://127.0.0.1:${other.addr.port}/lib.git`;
  await withServer(async (server, folder) => {
    const access = { id: "r", url: server.http, secrets: { Token: server.token } };
    const refuses = async (files: Record<string, string>, reason: RegExp) => {
      await assert.rejects(
        checkOut(access, await server.push(files), `${folder}/files`, signal),
        reason,
      );
      assert.deepEqual(new Set(logins.splice(0)), new Set([null]));
    };
    await server.link("lib", "1".repeat(40));
    await refuses(modules(url), /submodule lib: .*login only to/);
    await refuses({
      ...LFS,
      ".lfsconfig": `[lfs]\nurl = ${url}\n`,
      "a.bin": await server.storeLarge("one"),
    }, /Git LFS were not fetched/);
  });
});

test("the highest tag is followed, and commits after it are not", async () => {
  await withServer(async (server, folder) => {
    const access = { id: "r", url: server.http, tag: "v*.0", secrets: { Token: server.token } };
    await assert.rejects(newestCommit(access, signal), /no release has a tag like/);
    for (const name of ["v1.10.0", "v1.9.0", "v2-rc.0", "w3.0"]) {
      await server.push({ name });
      await server.tag(name);
    }
    await checkOut(access, (await newestCommit(access, signal)).commit, `${folder}/files`, signal);
    assert.equal(await Deno.readTextFile(`${folder}/files/name`), "v1.10.0");
  });
});
