import assert from "node:assert/strict";
import { advanceTags } from "./engine_tags.ts";

/** The version behind the engine's tag, after a stack that ran version 2 on another node has left. */
async function tagAfter(before: number | undefined, canPull = true) {
  const engine = new Map([["app:1", before]]);
  const client = {
    get(path: string) {
      const Id = engine.get(path.split("/")[2]!);
      return Promise.resolve(
        Id && { Id, Created: `2025-01-0${Id}`, RepoDigests: [`app@sha256:${Id}`] },
      );
    },
    post: (path: string) => engine.set("app:1", Number(path.split("/")[2])),
  };
  const env = { runProgram: (_: string, args: string[]) => canPull && engine.set(args.at(-1)!, 2) };
  await advanceTags({ client, env } as never, ["app:1@sha256:2", "built:1"]);
  return engine.get("app:1");
}

Deno.test("Docker Compose gets the image that the stack has run, and no tag moves back", async () => {
  assert.deepEqual(await Promise.all([undefined, 1, 2, 3].map((one) => tagAfter(one))), [
    2,
    2,
    2,
    3,
  ]);
  assert.equal(await tagAfter(undefined, false), undefined);
  await assert.rejects(tagAfter(1, false), /would start another image on its data/);
});
