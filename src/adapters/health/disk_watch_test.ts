import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { needing } from "@/tests/support/needs.ts";
import { Faults } from "../../base/faults.ts";
import { realClock } from "../host/real_clock.ts";
import { judgeDisks } from "./disk_watch.ts";

needing("mount rights").test("a filling disk is a fault until it clearly has room again", () => {
  const folder = Deno.makeTempDirSync();
  execFileSync("mount", ["-t", "tmpfs", "-o", "size=10000k", "tmpfs", folder]);
  try {
    const faults = new Faults(realClock);
    const kinds = [50, 92, 99, 89.5, 80].map((percent) => {
      Deno.writeFileSync(`${folder}/data`, new Uint8Array(percent * 102_400));
      judgeDisks([`${folder}/missing`, folder], faults);
      return Object.keys(faults.listed()).join();
    });
    assert.deepEqual(kinds, ["", "disk-low", "disk-full,disk-low", "disk-low", ""]);
  } finally {
    execFileSync("umount", [folder]);
    Deno.removeSync(folder);
  }
});
