/** A thin disk accepts writes and then loses them, and another program hears of that first. */
import assert from "node:assert/strict";
import { withFolder } from "@/tests/support/changing_trees.ts";
import { addThinDisk, hearingFirst } from "@/tests/support/loop_disks.ts";
import { needing } from "@/tests/support/needs.ts";
import { replacingNode } from "@/tests/support/replacing_node.ts";
import { OpenFolder } from "../../disks/adapters/open_folder.ts";

const { test } = needing("mount rights", "mkfs.ext4", "restic");
const TABLE = "head -c 6M /dev/urandom >table";

test("a restore leaves the data alone if the disk loses the new files", async () => {
  await using node = await replacingNode(TABLE);
  await using thin = await addThinDisk(`${node.disk}/thin`);
  await node.sh("mkdir thin/data; cp table thin/data");
  const request = await node.repository("thin/data");
  await node.sh("echo newer >>thin/data/table; sync -f thin");
  const before = await node.print("thin/data");
  await thin.exhaust();
  {
    using _ = hearingFirst(`${node.disk}/thin`);
    await assert.rejects(node.step("replace", request), /is not on the disk/);
  }
  assert.equal(await node.print("thin/data"), before);
  await thin.enlarge();
  await node.step("replace", request);
  await thin.mountAgain();
  await node.sh("cmp table thin/data/table");
});

test("a swap that must copy a file keeps the original if the disk loses the copy", () =>
  withFolder(async (root, sh) => {
    await using thin = await addThinDisk(`${root}/thin`);
    await sh(`${TABLE}; cp table original`);
    await thin.exhaust();
    const move = async () => {
      using from = OpenFolder.at(root);
      using to = OpenFolder.at(`${root}/thin`);
      await from.move("table", to, "table");
    };
    await assert.rejects(move());
    await sh("cmp original table; test ! -e thin/table");
    await thin.enlarge();
    await move();
    await thin.mountAgain();
    await sh("cmp original thin/table; test ! -e table");
  }));
