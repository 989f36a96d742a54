import assert from "node:assert/strict";
import { newAside } from "../../set_aside/adapters/entries.ts";
import { AsideTimes } from "./entry_times.ts";

Deno.test("replaced data is as old as its last write, and moved data as its move", async () => {
  const own = await Deno.makeTempDir();
  const [written, at] = ["2020-01-01T00:00:00.000Z", "2020-06-01T00:00:00.000Z"];
  for (const [name, note] of [["a", {}], ["b", { kind: "moved" }], ["c", {}]] as const) {
    const folder = newAside(own, name, at, note);
    await Deno.mkdir(folder);
    await Deno.writeTextFile(`${folder}/rows`, "1");
    await Deno.utime(`${folder}/rows`, new Date(written), new Date(written));
  }
  assert.deepEqual(await new AsideTimes().list(own, ["a", "b"], AbortSignal.timeout(60_000)), [
    { id: `a@${at}`, writtenAt: written },
    { id: `b@${at}`, kind: "moved" },
  ]);
  await Deno.remove(own, { recursive: true });
});
