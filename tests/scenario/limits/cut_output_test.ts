/** The output of a program that was killed halfway, as for lack of memory, is never read as data. */
import assert from "node:assert/strict";
import { diskUses } from "@/src/adapters/health/disk_use.ts";
import { ensureMeshOpen } from "@/src/adapters/network/machine_firewall.ts";
import { listFlows } from "@/src/adapters/network/conntrack.ts";
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { pullImage } from "@/src/features/stacks/images/handlers/pull.ts";
import { newAside } from "@/src/features/volumes/set_aside/adapters/entries.ts";
import { listLocalTrees } from "@/src/features/volumes/kept/adapters/local_trees.ts";
import { LastWrites } from "@/src/features/volumes/kept/adapters/measure_trees.ts";
import { sizesOf } from "@/src/features/volumes/content/data_facts.adapters.ts";
import { writableLinks } from "@/src/features/volumes/freeze/adapters/writable_files.ts";
import {
  findEqualFiles,
  PathBatches,
} from "@/src/features/volumes/patch/adapters/agent/equal_files.ts";
import { helperStarter } from "@/src/features/volumes/patch/adapters/agent/helper_process.ts";
import { FakeEngine } from "../../support/fake_engine.ts";
import { standIn } from "../../support/stand_in_program.ts";
import { api } from "../cluster_api.ts";

const { signal } = new AbortController();

const killedAfter = (program: string, output: string): Disposable =>
  standIn(program, `printf '%b' '${output}'; kill -KILL $$`);

Deno.test("half of an answer marks no file as unchanged", async () => {
  const script = `printf '\\0\\0\\1\\0\\0{"result":{"paths":["/rows'; kill -KILL $$`;
  const start = helperStarter({ command: "sh", args: ["-c", script] });
  const paths = new PathBatches(["/rows.old"]);
  const onEqual = () => assert.fail("a file counts as unchanged");
  const comparing = findEqualFiles(start, { trees: ["/one", "/other"], paths, onEqual }, signal);
  await assert.rejects(comparing, /the process that copies the data has stopped/);
});

Deno.test("a part of the files is not the size of the data", async () => {
  using _ = killedAfter("find", "4096\\n");
  await assert.rejects(sizesOf(import.meta.dirname!, signal), /find was killed/);
});

Deno.test("a part of the files does not tell the age of set-aside data", async () => {
  const own = await Deno.makeTempDir();
  await Deno.mkdir(newAside(own, "db", "2027-01-01T00:00:00Z", {}));
  using _ = killedAfter("find", "1000.0\\n");
  await assert.rejects(new LastWrites().addTo(listLocalTrees(own), signal), /find was killed/)
    .finally(() => Deno.remove(own, { recursive: true }));
});

Deno.test("a part of the open files does not prove that no program writes", async () => {
  using _ = killedAfter("find", "");
  await assert.rejects(writableLinks(signal), /find was killed/);
});

Deno.test("the size of one subfolder is not the size of its folder", async () => {
  const own = await Deno.makeTempDir();
  await Deno.mkdir(`${own}/images`);
  using _ = killedAfter("du", "4\\timages/uploads\\n");
  const disks = await diskUses(new FakeEngine(), own, signal)
    .finally(() => Deno.remove(own, { recursive: true }));
  const images = disks.flatMap(({ Uses }) => Uses).find(({ Kind }) => Kind === "cluster-images");
  assert.deepEqual(images, { Kind: "cluster-images" });
});

Deno.test("half of a port is no connection", async () => {
  const entry =
    "udp 17 src=10.0.0.1 dst=10.0.0.2 sport=1 dport=53 src=10.0.0.3 dst=10.0.0.1 sport=5";
  using _ = killedAfter("conntrack", entry);
  await assert.rejects(listFlows(signal), /conntrack was killed/);
});

Deno.test("a firewall that another program has locked is not an empty one", async () => {
  using _ = standIn(
    "iptables",
    `[ "$3" != -S ] || { echo "Another app is currently holding the xtables lock." >&2; exit 4; }`,
  );
  const mesh = { bridge: "fl-1", patterns: ["fl-+"], engineFilters: false };
  await assert.rejects(ensureMeshOpen(mesh, signal), /xtables lock/);
});

Deno.test("a pull whose error is very long has not succeeded", async () => {
  const line = new TextEncoder().encode(`${JSON.stringify({ error: "x".repeat(100_000) })}\n`);
  const body = ReadableStream.from([line.subarray(0, 90_000), line.subarray(90_000)]);
  const ownEngine = () => Promise.resolve(new Response(body));
  const parts = { own: api().backend, ownEngine } as unknown as RouteParts;
  await assert.rejects(pullImage(parts, "shop", { Image: "app:1" }, signal), /cannot be pulled/);
});
