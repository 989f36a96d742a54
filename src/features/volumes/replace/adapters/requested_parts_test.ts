import assert from "node:assert/strict";
import { needing } from "@/tests/support/needs.ts";
import { replacingNode } from "@/tests/support/replacing_node.ts";
import { keptNote, unrestoredNames } from "../model/old_data_words.ts";
import type { ReplaceRequest } from "../model/replacement.ts";

const { test } = needing("mount rights", "rsync", "restic");

test("a restore fills a folder that has moved, from a backup and from set-aside data", async () => {
  await using node = await replacingNode(
    "mkdir -p old/data/db; echo saved >old/data/db/f; : >old/compose.yaml",
  );
  const moved = (request: ReplaceRequest, from: string, to: string): ReplaceRequest => ({
    ...request,
    parts: request.parts.map((part) => ({
      ...part,
      name: part.name.replace(from, to),
      savedAs: part.name,
    })),
  });
  const request = await node.repository("old/data", "old/data/db");
  await node.sh("mv old new; echo later >new/data/db/f");
  await node.step("replace", moved(request, "/old/", "/new/"));
  assert.equal(await node.sh("cat new/data/db/f; mv new last; test ! -e old"), "saved\n");
  const undo = node.from("aside", ["new/data", "new/data/db"], request.at);
  await node.step("replace", moved(undo, "/new/", "/last/"));
  assert.equal(await node.sh("cat last/data/db/f"), "later\n");
});

test("a restore follows no link that has appeared since its plan", async () => {
  await using node = await replacingNode("mkdir conf other; echo saved >conf/f; echo own >other/f");
  const saved = await node.repository("conf");
  const request = {
    ...saved,
    parts: saved.parts.map((part) => ({ ...part, realPath: part.name })),
  };
  await node.step("complete", request);
  await node.sh("rm -r conf; ln -s other conf");
  await assert.rejects(node.step("replace", request), /conf leads to \S+other now/);
  assert.equal(await node.sh("cat other/f"), "own\n");
});

test("a recovery leaves and names the files that are newer than their backup", async () => {
  await using node = await replacingNode(
    "for d in new old gone; do mkdir $d; echo saved >$d/f; done",
  );
  const saved = await node.repository("new", "old", "gone");
  const staysIfNewerThan = "2020-01-01T00:00:00Z";
  await node.sh("echo new >new/f; echo old >old/f; touch -d 2019-01-01 old/f; rm -r gone");
  const parts = saved.parts.map((part) => ({ ...part, staysIfNewerThan }));
  const results = await node.step("replace", { ...saved, parts });
  assert.equal(await node.sh("cat new/f old/f gone/f"), "new\nsaved\nsaved\n");
  assert.match(keptNote(results).Note!, /new has newer files than its backup, and stays/);
  assert.deepEqual(unrestoredNames(results), []);
});

test("old data lies outside a project whose compose file is missing", async () => {
  await using node = await replacingNode("mkdir -p apps/shop/data; echo saved >apps/shop/data/f");
  const saved = await node.repository("apps/shop/data");
  await node.sh("echo later >apps/shop/data/f");
  await node.step("replace", { ...saved, projects: [`${node.disk}/apps/shop`] });
  assert.equal(await node.sh("find . -name '.fleet-work-*' -printf '%h\\n'"), "./apps\n");
});
