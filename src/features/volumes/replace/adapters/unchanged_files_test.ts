import assert from "node:assert/strict";
import { needing } from "@/tests/support/needs.ts";
import { replacingNode } from "@/tests/support/replacing_node.ts";
import { Restic } from "@/src/features/backups/repository/adapters/restic.ts";
import { OpenFolder } from "../../disks/adapters/open_folder.ts";

const { test } = needing("mount rights", "restic", "python3");
const { signal } = new AbortController();

const ON_EXT4 = `truncate -s 16M ../image; mkfs.ext4 -q ../image; mkdir ext4
  mount -o loop ../image ext4; mkdir ext4/data; cd ext4/data`;
const DATA = "ext4/data";

const setNote = (path: string, text: string): string =>
  `python3 -c 'import os; os.setxattr("${path}", "user.note", b"${text}")'`;

test("folders of unchanged files are set aside whole, also after a cut at any rename", async () => {
  await using node = await replacingNode(`${ON_EXT4}
    for d in same noted moded grown shrunk; do mkdir $d; echo a >$d/a; echo b >$d/b; done
    ${setNote("noted", "saved")}`);
  const saved = await node.print(DATA);
  const inodes = () => node.sh(`stat -c %i ${DATA}/*/a`);
  const inodesBefore = await inodes();
  const backup = await node.repository(DATA);
  const { tryRename } = OpenFolder.prototype;
  for (let allowed = 1;; allowed++) {
    await node.sh(`cd ${DATA}; ${setNote("noted", "newer")}; chmod 700 moded
      echo c >grown/c; mv shrunk/b shrunk/c`);
    const present = await node.print(DATA);
    const request = { ...backup, at: node.from("repository", [], "").at };
    let renames = 0;
    OpenFolder.prototype.tryRename = function (...args) {
      const isRenamed = tryRename.apply(this, args);
      if (++renames === allowed) throw new Error("power cut");
      return isRenamed;
    };
    await node.step("replace", request)
      .catch((error) => assert.match(error.message, /power cut/))
      .finally(() => OpenFolder.prototype.tryRename = tryRename);
    node.restart();
    await node.volumes().received.finishInterruptedRenames(signal);
    assert.equal(await node.print(DATA), saved);
    assert.equal(await inodes(), inodesBefore);
    await node.step("replace", node.from("aside", [DATA], request.at));
    assert.equal(await node.print(DATA), present);
    // Only `same` and `moded` go in one piece.
    if (renames < allowed) return assert.equal(renames, 2);
    await node.step("replace", { ...backup, at: node.from("repository", [], "").at });
  }
});

test("a file that differs only in an attribute is replaced", async () => {
  await using node = await replacingNode(`${ON_EXT4}; echo a >plain`);
  const saved = await node.print(DATA);
  const request = await node.repository(DATA);
  await node.sh(setNote(`${DATA}/plain`, "newer"));
  await node.step("replace", request);
  assert.equal(await node.print(DATA), saved);
});

test("a restore takes over the list of files from its dry run, and only once", async () => {
  await using node = await replacingNode("mkdir data; echo saved >data/file");
  const request = await node.repository("data");
  const { command } = Restic.prototype;
  let listings = 0;
  Restic.prototype.command = function (args, run) {
    if (args[0] === "ls") listings++;
    return command.call(this, args, run);
  };
  try {
    await node.step("plan", request);
    await node.sh("echo newer >data/file");
    await node.step("replace", request);
    assert.equal(await node.sh("cat data/file"), "saved\n");
    assert.equal(listings, 1);
    await node.step("stage", { ...request, at: node.from("repository", [], "").at });
    assert.equal(listings, 2);
  } finally {
    Restic.prototype.command = command;
  }
});
