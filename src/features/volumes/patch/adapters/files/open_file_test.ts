import assert from "node:assert/strict";
import { withFolder } from "@/tests/support/changing_trees.ts";
import { copyCommand } from "../../../disks/adapters/coreutils.ts";
import { ERRNO, libc } from "../../../disks/adapters/libc.ts";
import { needing } from "@/tests/support/needs.ts";
import { Folder } from "./folder.ts";

const MIB = 1024 * 1024;

/** Stands in for a ZFS of this version that calls every file one large hole. */
function lyingZfs(version: string): Disposable {
  const { readTextFileSync } = Deno;
  const { lseek } = libc;
  Deno.readTextFileSync = (path) =>
    path === "/sys/module/zfs/version" ? `${version}\n` : readTextFileSync(path);
  libc.lseek = () => BigInt(-ERRNO.ENXIO);
  return {
    [Symbol.dispose]() {
      Deno.readTextFileSync = readTextFileSync;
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
