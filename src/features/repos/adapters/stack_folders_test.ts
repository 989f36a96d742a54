import assert from "node:assert/strict";
import { stackFolders } from "./stack_folders.ts";

const names = (paths: string[], path?: string) =>
  stackFolders(paths, { repo: "home", path }).stacks.map(({ name, folder, problem }) =>
    `${name} in ${folder}${problem === undefined ? "" : " !"}`
  );

Deno.test("each folder with a compose file is a stack, and its subfolders belong to this stack", () => {
  assert.deepEqual(
    names([
      "README.md",
      "media/compose.yaml",
      "media/compose.override.yaml",
      "media/example/compose.yaml",
      "apps/wiki/docker-compose.yml",
      ".devcontainer/docker-compose.yml",
    ]),
    ["wiki in apps/wiki", "media in media"],
  );
  assert.deepEqual(names(["compose.yaml", "web/compose.yaml"]), ["home in "]);
  // Two folders with the same name would give the same stack name. Neither folder may overwrite the
  // stack of the other.
  assert.deepEqual(names(["a/web/compose.yaml", "b/web/compose.yaml"]), ["web in a/web !"]);
});

Deno.test("only stacks in the chosen folder count", () => {
  const paths = ["a/x/compose.yaml", "ab/compose.yaml", "compose.yaml"];
  assert.deepEqual(names(paths, "a"), ["x in a/x"]);
  assert.deepEqual(names(["a/compose.yaml"], "./a/"), ["home in a"]);
});
