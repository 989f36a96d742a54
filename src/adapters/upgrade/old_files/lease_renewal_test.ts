import assert from "node:assert/strict";
import { LeaseFiles } from "../../host/lease_files.ts";
import { convertLeaseRenewal } from "./lease_renewal.ts";

const OF_0_6 = { at: { wallMs: 900_000, uptimeMs: 50_000 }, over: [] };

async function converted(renewal: object, uptimeMs: number): Promise<unknown> {
  const folder = await Deno.makeTempDir();
  try {
    const files = new LeaseFiles(folder, "n1");
    files.write("renewal", JSON.stringify(renewal));
    convertLeaseRenewal(folder, { wallMs: 920_000, uptimeMs, bootId: "now" });
    return JSON.parse(files.read("renewal")!);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

Deno.test("a renewal of 0.6.0 gets the boot's id, unless the machine has booted since", async () => {
  assert.deepEqual(await converted(OF_0_6, 70_000), { ...OF_0_6, bootId: "now" });
  assert.deepEqual(await converted(OF_0_6, 60_000), OF_0_6);
  const ofOtherBoot = { ...OF_0_6, bootId: "before" };
  assert.deepEqual(await converted(ofOtherBoot, 70_000), ofOtherBoot);
});
