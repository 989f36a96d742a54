import assert from "node:assert/strict";
import { checkRepoUrl, type Repo, repoTroubles } from "./repo.model.ts";

Deno.test("only addresses that git reads over HTTP and SSH are repositories", () => {
  for (
    const url of [
      "https://git.example.com/ann/home.git",
      "http://ann@192.168.1.5:3000/ann/home",
      "ssh://git@git.example.com:2222/ann/home.git",
      "git@git.example.com:ann/home.git",
      "nas:/srv/git/home.git",
    ]
  ) checkRepoUrl(url);
  for (
    const url of [
      "ftp://git.example.com/home",
      "file:///etc",
      "/srv/git/home.git",
      "ext::sh -c id",
      "--upload-pack=id",
      "ssh://-oProxyCommand=id/x",
      "git@-oProxyCommand=id:x",
      "https://git.example.com/a b",
      "https://git.example.com",
    ]
  ) assert.throws(() => checkRepoUrl(url), /is not a Git repository/, url);
  assert.throws(() => checkRepoUrl("https://ann:pass@git.example.com/home"), /--token-file/);
});

Deno.test("a repository that no manager checks is reported as a problem", () => {
  const atMs = Date.UTC(2026, 10, 20, 12);
  const time = new Date(atMs).toISOString();
  const repo: Repo = {
    ...{ ID: "r", Version: { Index: 1 }, CreatedAt: time, UpdatedAt: time, LookedAt: time },
    Spec: { Name: "home", URL: "https://git.example.com/home", EveryMs: 60_000 },
    Stacks: [{ Name: "web", Problem: "no such image" }, { Name: "wiki", Waiting: ["a change"] }],
  };
  const said = (minutes: number) =>
    repoTroubles(repo, atMs + minutes * 60_000).map(({ stack = "", text }) => `${stack}: ${text}`);
  const own = ["web: no such image", "wiki: its changes wait for your approval"];
  assert.deepEqual(said(29), own);
  assert.deepEqual(said(31), [`: no manager has checked it since ${time}`, ...own]);
});
