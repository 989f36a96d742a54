import assert from "node:assert/strict";
import type { DiskUse } from "@/src/model/nodes/disk_use.ts";
import { diskChecks } from "./disk_checks.ts";
import type { Problem } from "@/src/model/problem.ts";

const disk = (path: string, free: number) => ({ path, free: free * 1e9, total: 100e9 });

Deno.test("a filling disk is listed once, with what fills it and the ways out", () => {
  const Uses: DiskUse[] = [
    { Kind: "images", Bytes: 3e9 },
    { Kind: "logs", Bytes: 70e9, Largest: "web.1.abc" },
    { Kind: "aside", Bytes: 20e9, Largest: "rows" },
    { Kind: "build-cache", Bytes: 1e6 },
    { Kind: "volumes" },
  ];
  const report = {
    Disks: [disk("/a", 5)],
    Engine: { Disk: disk("/b", 5), ImageDisk: disk("/c", 50) },
  };
  const [low, ...others] = diskChecks("n1", report, [{ Paths: ["/a", "/b"], Uses }]);
  assert.equal(
    low?.Sentence,
    "/a: 5% free (5.0 GB); it holds logs 70.0 GB (most: web.1.abc), set-aside data 20.0 GB, " +
      "images 3.0 GB; not measured, and among other files: volumes",
  );
  assert.match(
    (low as Problem).WayOut,
    /^logs: replace that container.*; set-aside data: fleet volume prune$/,
  );
  assert.deepEqual(others.map(({ Sentence }) => Sentence), ["/c: 50% free (50.0 GB)"]);
});
