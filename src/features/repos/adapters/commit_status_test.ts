import assert from "node:assert/strict";
import { reportCommit } from "./commit_status.ts";
import { createWebCertificate } from "@/src/adapters/crypto/web_certificate.ts";
import type { RepoSpec } from "../repo.model.ts";
import { newestCommit } from "./git.ts";
import { needing } from "@/tests/support/needs.ts";

Deno.test("a new leader may report to GitLab again that a commit waits", async () => {
  const states: string[] = [];
  await using server = Deno.serve(
    { port: 0, hostname: "127.0.0.1", onListen() {} },
    async (request) => {
      const { state } = await request.json() as { state: string };
      // Reject a repeated state, as GitLab does ("Cannot transition status via :enqueue from
      // :pending").
      if (state === states.at(-1)) return new Response(null, { status: 400 });
      states.push(state);
      return new Response(null, { status: 201 });
    },
  );
  const URL = `http://127.0.0.1:${server.addr.port}/ann/home`;
  const spec = { Name: "home", URL, EveryMs: 60_000, Report: "gitlab" } as const;
  const report = (state: "pending" | "success") =>
    reportCommit(spec, "token", "c1", { state, text: "" });
  await report("pending");
  await report("pending");
  await report("success");
  assert.deepEqual(states, ["pending", "success"]);
  await assert.rejects(report("success"), /answers 400/);
});

needing("git").test("a server can be under a path, and have a private authority", async () => {
  const { certPem: cert, keyPem: key } = createWebCertificate("test", ["127.0.0.1"], Date.now());
  const commit = "a".repeat(40);
  let path = "";
  await using server = Deno.serve(
    { port: 0, hostname: "127.0.0.1", cert, key, onListen() {} },
    ({ url }) => {
      path = new URL(url).pathname;
      return new Response(
        path.endsWith("/HEAD") ? "ref: refs/heads/main\n" : `${commit}\trefs/heads/main\n`,
      );
    },
  );
  const base = `https://127.0.0.1:${server.addr.port}/git`;
  const report = async (more: Partial<RepoSpec>, authorities = [cert]) => {
    const spec: RepoSpec = {
      Name: "home",
      URL: `${base}/ann/home.git`,
      EveryMs: 0,
      Report: "gitea",
      ...more,
    };
    await reportCommit(spec, "token", "c1", { state: "success", text: "" }, authorities);
    return path;
  };
  for (const more of [{}, { URL: "git@127.0.0.1:ann/home", ReportURL: `${base}/` }]) {
    assert.equal(await report(more), "/git/api/v1/repos/ann/home/statuses/c1");
  }
  assert.equal(
    await report({ Report: "gitlab", ReportURL: base }),
    "/git/api/v4/projects/ann%2Fhome/statuses/c1",
  );
  await assert.rejects(report({}, []), /certificate/);
  const head = (authorities: string[]) =>
    newestCommit(
      { id: "r", url: `${base}/a.git`, secrets: {}, authorities },
      new AbortController().signal,
    );
  assert.deepEqual(await head([cert]), { commit });
  await assert.rejects(head([]), /certificate/);
});
