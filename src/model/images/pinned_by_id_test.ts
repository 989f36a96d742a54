import assert from "node:assert/strict";
import { isPinnedById } from "./pinned_by_id.ts";

const Id = `sha256:${"a".repeat(64)}`;

Deno.test("an id names only an image of the same repository", () => {
  assert(isPinnedById(`docker.io/library/app:1@${Id}`, { Id, RepoTags: ["b:1", "app:2"] }));
  assert(!isPinnedById(`app:1@${Id}`, { Id, RepoTags: ["other-web:1", "r.example/app:1"] }));
  assert(!isPinnedById(`app:1@${Id}`, { Id, RepoTags: null }));
  assert(!isPinnedById(`app:1@${Id}`, { Id: `sha256:${"b".repeat(64)}`, RepoTags: ["app:1"] }));
});
