/** `deno task gitea`. CI omits this file, because Debian has no Gitea. */
import assert from "node:assert/strict";
import { reportCommit } from "@/src/features/repos/adapters/commit_status.ts";
import { checkOut, newestCommit } from "@/src/features/repos/adapters/git.ts";
import { accessTo } from "@/src/features/repos/core/access.ts";
import type { RepoSpec } from "@/src/features/repos/repo.model.ts";
import { storeWith } from "../../support/problem_state.ts";
import { withGitea } from "../../support/repos/gitea.ts";

const { signal } = new AbortController();

Deno.test("Gitea under a path, with a certificate from fleet's own authority", async (t) => {
  await withGitea(async ({ url, rootCert, folder, tokens, api, sh }) => {
    for (const name of ["lib", "home"]) {
      await api("/user/repos", { name, private: true });
      await sh(`git init -b main ${name}; cd ${name}; git remote add origin ${url}/ann/${name}.git
        git lfs track '*.bin'; printf 'large ${name}' >a.bin
        git add .; git commit -m first; git push origin main`);
    }
    await sh(`cd home; git submodule add ../lib.git relative; git submodule add ../lib.git ssh
      git config -f .gitmodules submodule.ssh.url git@localhost:ann/lib.git
      git commit -am second; git tag -m release v1.10; git tag v1.9 HEAD~; git push --tags origin main
      cd ../lib; echo newer >a.bin; git commit -am second; git push origin main`);
    const commit = (await sh("git -C home rev-parse HEAD")).trim();
    const Spec: RepoSpec = {
      Name: "home",
      URL: `${url}/ann/home.git`,
      Tag: "v*",
      EveryMs: 0,
      Report: "gitea",
    };
    const store = storeWith({
      cluster: [{ ID: "c", Spec: {}, Web: { RootCert: rootCert } }],
      secret: [{ ID: "s", Spec: { Name: "home.repo-token", Data: btoa(tokens.read) } }],
      repo: [{ ID: "r", Spec, Stacks: [] }],
    });
    const access = accessTo(store, store.get("repo", "r")!);

    await t.step("a read-only token gets the tag with its submodules and large files", async () => {
      await assert.rejects(newestCommit({ ...access, authorities: [] }, signal), /certificate/);
      assert.deepEqual(await newestCommit(access, signal), { commit, tag: "v1.10" });
      await checkOut(access, commit, `${folder}/files`, signal);
      const read = (path: string) => Deno.readTextFileSync(`${folder}/files/${path}/a.bin`);
      assert.deepEqual([".", "relative", "ssh"].map(read), [
        "large home",
        "large lib",
        "large lib",
      ]);
    });

    await t.step("a status arrives only with a token that may write", async () => {
      const report = (token: string) =>
        reportCommit(Spec, token, commit, { state: "success", text: "" }, access.authorities);
      await assert.rejects(report(tokens.read), /403: it needs a token that may write/);
      await report(tokens.write);
      const { state } = await api<{ state: string }>(`/repos/ann/home/commits/${commit}/status`);
      assert.equal(state, "success");
    });

    await t.step("a large file that was never pushed fails the checkout", async () => {
      await sh(
        "cd home; echo lost >a.bin; git commit -am third; git tag v2; git push --no-verify origin v2",
      );
      const { commit } = await newestCommit(access, signal);
      await assert.rejects(
        checkOut(access, commit, `${folder}/files`, signal),
        /Git LFS were not fetched.*404/,
      );
    });
  });
});
