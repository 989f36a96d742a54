import assert from "node:assert/strict";
import type { EngineApi } from "@/src/adapters/docker/engine.ts";
import { LABEL } from "@/src/adapters/docker/labels.ts";
import { PROJECT_LABEL } from "@/src/model/stacks/compose_labels.ts";
import { settingLabels } from "@/src/model/containers/container_settings.ts";
import { MovedTags } from "./moved_tags.ts";

const REQUEST = {
  tag: "app:latest",
  digest: "d2",
  found: "copy",
  project: "shop",
  auth: undefined,
};
const SERVED: Readonly<Record<string, string>> = { latest: "d2", d1: "d1" };

/** Whether the tag moves. Also checks the record of a move. */
async function moves(containers: readonly object[], served = SERVED): Promise<boolean> {
  let hasMoved = false;
  const answers: Readonly<Record<string, object>> = {
    "/images/app:latest/json": { Id: "old", RepoDigests: ["app@d1"] },
    "/images/copy/json": { Id: "new" },
    "/containers/json?all=true": containers,
    "/containers/c/json": { Config: { Image: "app" } },
  };
  const request = (_: string, path: string): Promise<Response> => {
    hasMoved ||= path === "/images/new/tag?repo=app&tag=latest";
    return Promise.resolve(Response.json(answers[path] ?? {}));
  };
  const head = (name: string) =>
    served[name]
      ? Promise.resolve({ digest: served[name], isScarce: false })
      : Promise.reject(new Error("not found"));
  const [engine, path] = [{ request } as unknown as EngineApi, await Deno.makeTempFile()];
  await new MovedTags(engine, path)
    .maybeMove(REQUEST, () => Promise.resolve({ head }), new AbortController().signal);
  const restarted = new MovedTags(engine, path);
  assert.equal(restarted.has("docker.io/library/app", "new"), hasMoved);
  restarted.notePull("app:latest");
  assert.equal(restarted.has("app", "new"), false);
  await restarted.close();
  await Deno.remove(path);
  return hasMoved;
}

Deno.test("a tag moves only to its registry's image, and never away from a build", async () => {
  assert.equal(await moves([]), true);
  assert.equal(await moves([], { ...SERVED, latest: "d3" }), false);
  assert.equal(await moves([], { latest: "d2" }), false);
});

Deno.test("a tag stays for a person's container, and for another stack's that may lack a digest", async () => {
  for (const Image of ["app", "docker.io/library/app:latest", "sha256:older"]) {
    assert.equal(await moves([{ Id: "c", Image }]), false, Image);
  }
  const taskOf = (project: string, more = {}): object => (
    { Image: "app", Labels: { [LABEL.owner]: "n1", [PROJECT_LABEL]: project, ...more } }
  );
  const missing = settingLabels({ pull_policy: "missing" });
  assert.equal(await moves([taskOf("blog", missing)]), false);
  assert.equal(await moves([taskOf("blog"), taskOf("shop", missing), { Image: "app:2" }]), true);
});
