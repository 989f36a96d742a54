/** What a restore of 0.3.0 has left on a node when the upgrade cut it off. */
import assert from "node:assert/strict";
import { needing } from "@/tests/support/needs.ts";
import { replacingNode } from "@/tests/support/replacing_node.ts";
import { keyOf, writeNote } from "./disks/adapters/own_folder.ts";
import { marker } from "./receive/adapters/receive_requests.ts";

const { test } = needing("mount rights", "rsync", "restic");
const { signal } = new AbortController();

test("the copy that 0.3.0 has staged gives its room back", async () => {
  await using node = await replacingNode(`mkdir data; head -c 8M /dev/urandom >data/a`);
  const request = await node.repository("data");
  await node.sh(`head -c 8M /dev/urandom >data/a
    mkdir .data.fleet-new-incoming; head -c 7M /dev/urandom >.data.fleet-new-incoming/a`);
  assert.deepEqual((await node.step("replace", request)).map(({ kept }) => kept), ["whole"]);
});

test("a swap of 0.3.0 that cannot finish keeps tasks and restores from its data", async () => {
  await using node = await replacingNode("mkdir data; echo rows >data/f");
  const [path, request] = [`${node.disk}/data`, await node.repository("data")];
  const [staged, parked] = [`${path}/.fleet-new`, `${path}/.fleet-old`];
  writeNote(`${node.own}/swaps/a`, {
    path,
    staged,
    parked,
    isMountPoint: true,
  });
  node.restart();
  await assert.rejects(
    node.volumes().received.checkWhole([path], signal),
    /mount its disk/,
  );
  await assert.rejects(node.step("stage", request), /mount its disk/);
});

for (const isCleared of [false, true]) {
  test(`a swap of 0.3.0 in a mount point is finished ${isCleared ? "after" : "before"} the old entries are out`, async () => {
    await using node = await replacingNode(
      `mkdir data; mount -t tmpfs none data; cd data
      mkdir -p .fleet-old/a .fleet-new/d ${isCleared ? ".fleet-old/b c" : "b .fleet-new/c"}`,
    );
    const path = `${node.disk}/data`;
    const [staged, parked] = [`${path}/.fleet-new`, `${path}/.fleet-old`];
    writeNote(`${node.own}/swaps/a`, {
      path,
      staged,
      parked,
      isMountPoint: true,
      isCleared,
    });
    node.restart();
    await node.volumes().received.finishInterruptedRenames(signal);
    assert.equal(
      await node.sh("cd data; echo * .fleet*/*"),
      "c d .fleet-old/a .fleet-old/b\n",
    );
  });
}

test("a restore that 0.3.0 has begun replaces only the data that is not in place yet", async () => {
  await using node = await replacingNode(
    `mkdir -p done/inner behind open; ln -s ../behind done/link
    for part in done/inner behind open; do echo saved >$part/f; done`,
  );
  const request = await node.repository(
    "done",
    "done/inner",
    "done/link",
    "open",
  );
  await node.sh("echo bad >behind/f; echo bad >open/f");
  const adopted = (name: string) =>
    marker(
      `${node.own}/incoming/${keyOf(node.own, `${node.disk}/${name}`)}`,
      "adopted",
    );
  writeNote(adopted("done"), request.at);
  writeNote(adopted("open"), "the time of an earlier job");
  assert.equal((await node.step("replace", request)).length, 4);
  assert.equal(
    await node.sh("cat done/inner/f behind/f open/f"),
    "saved\n".repeat(3),
  );
  assert.deepEqual(
    node.aside().map(({ name }) => name),
    [`${node.disk}/done/link`, `${node.disk}/open`],
  );
});
