import assert from "node:assert/strict";
import fs from "node:fs";
import { withFolder } from "@/tests/support/changing_trees.ts";
import { clonesIn } from "../../../disks/adapters/clone_trial.ts";
import { copyCommand } from "../../../disks/adapters/coreutils.ts";
import { ERRNO, libc } from "../../../disks/adapters/libc.ts";
import { needing } from "@/tests/support/needs.ts";
import { Folder } from "./folder.ts";

const MIB = 1024 * 1024;
const VERSION_FILE = "/sys/module/zfs/version";

/** Stands in for a ZFS of this version that calls every file one large hole. */
function lyingZfs(version: string): Disposable {
  const { readTextFileSync } = Deno;
  const { existsSync } = fs;
  const { lseek } = libc;
  fs.existsSync = (path) => path === VERSION_FILE || existsSync(path);
  Deno.readTextFileSync = (path) => path === VERSION_FILE ? `${version}\n` : readTextFileSync(path);
  libc.lseek = () => BigInt(-ERRNO.ENXIO);
  return {
    [Symbol.dispose]() {
      Deno.readTextFileSync = readTextFileSync;
      fs.existsSync = existsSync;
      libc.lseek = lseek;
    },
  };
}

needing("rsync").test(
  "the holes of an older ZFS are read, and those of a newer one are not",
  () =>
    withFolder(async (root, sh) => {
      await sh("truncate -s 65M file; echo data >>file");
      using folder = Folder.at(root);
      using file = folder.readFile("file")!;
      for (const version of ["0.8.3-1ubuntu12", "2.1.11-1", "2.2.2-0ubuntu9"]) {
        using _ = lyingZfs(version);
        assert.deepEqual(file.dataFrom(0), { start: 64 * MIB, end: 64 * MIB });
        assert.deepEqual(file.dataFrom(64 * MIB), { start: 65 * MIB, end: 65 * MIB + 5 });
        assert.match((await copyCommand()).join(" "), /rsync/);
      }
      using _ = lyingZfs("2.2.4-1");
      assert.equal(file.dataFrom(0), undefined);
    }),
);

for (
  const [version, clones] of [["2.2.0-1", false], ["2.2.3-1", false], ["2.2.4-1", true]] as const
) {
  needing("mount rights", "mkfs.xfs").test(
    `a machine with ZFS ${version} ${clones ? "clones" : "clones no"} blocks`,
    () =>
      withFolder(async (root, sh) => {
        await sh(`mkdir disk; truncate -s 300M image; mkfs.xfs -q image; mount -o loop image disk
        head -c 64K /dev/urandom >disk/original; touch disk/clone disk/copy`);
        using _ = lyingZfs(version);
        using folder = Folder.at(`${root}/disk`);
        using original = folder.readFile("original")!;
        using clone = folder.writeFile("clone")!;
        using copy = folder.writeFile("copy")!;
        assert.equal(await clone.cloneFrom(original), clones);
        assert.equal(await clonesIn(`${root}/disk`), clones);
        copy.copyFrom(original, { start: 0, end: 64 * 1024 });
        const extents = await sh("cmp disk/original disk/copy; xfs_io -c 'fiemap -v' disk/copy");
        // 0x2000 marks an extent that is shared.
        assert.equal(/0x200\d$/m.test(extents), clones);
      }),
  );
}
