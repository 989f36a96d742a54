import assert from "node:assert/strict";
import { needing } from "@/tests/support/needs.ts";
import { replacingNode } from "@/tests/support/replacing_node.ts";
import { standIn } from "@/tests/support/stand_in_program.ts";

const { test } = needing("mount rights", "restic", "python3");
const { signal } = new AbortController();

test("the next agent finishes the clean-up after a swap", async () => {
  await using node = await replacingNode(
    "mkdir data; mount -t tmpfs none data; echo saved >data/f; touch -d 2001-01-01 data",
  );
  const [saved, request] = [await node.print("data"), await node.repository("data")];
  await node.sh("echo newer >data/f");
  {
    const afterSwap = `test -e ${node.own}/replacing/*/cleared`;
    using _ = standIn("rm", `${afterSwap} && exit 1; exec /bin/rm "$@"`);
    await node.step("replace", request);
  }
  const workFolders = () => node.sh("find data -name '.fleet-work-*'");
  const before = await workFolders();
  node.restart();
  await node.volumes().received.finishInterruptedRenames(signal);
  assert.notEqual(await workFolders(), before);
  assert.equal(await node.print("data"), saved);
});
