import assert from "node:assert/strict";
import { withFolder } from "@/tests/support/changing_trees.ts";
import { ensureLinks } from "./hard_links.ts";
import { removeInside } from "./inside_paths.ts";

const { signal } = new AbortController();

Deno.test("paths from another node neither delete nor link a file outside of the copy", () =>
  withFolder(async (root, sh) => {
    await sh("mkdir copy; echo host >file; touch copy/own; ln -s .. copy/up");
    const tree = `${root}/copy`;
    const paths = [
      "./../file",
      "./up/file",
      `${root}/file`,
      "./..\u012ffile",
      `./x\0${root}/file`,
      ".",
      "./",
    ];
    await removeInside(tree, paths, signal);
    const links = paths.flatMap((
      path,
    ) => [{ path, part: 0, first: "./own" }, { path: "./new", part: 0, first: path }]);
    assert.equal((await ensureLinks(tree, [tree], links, signal)).size, 0);
    assert.equal((await sh("echo $(cat file; ls copy)")).trim(), "host own up");
  }));
