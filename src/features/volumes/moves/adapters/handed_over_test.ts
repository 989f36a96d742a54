import assert from "node:assert/strict";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { MOVED_KEPT_MS } from "@/src/model/data/volume.ts";
import { PatchPair } from "@/tests/support/patch_pair.ts";
import { keptOn } from "@/tests/support/received_data.ts";
import { keyOf } from "../../disks/adapters/own_folder.ts";
import { makeWorkFolder, newWorkPath } from "../../disks/adapters/work_folders.ts";
import { noteUnchanged } from "./handed_over.ts";

const { signal } = new AbortController();
const sentAs = "handover";

/** A node that has sent a last copy of a folder and of a single file. */
async function homeAfterLastCopy() {
  const root = await Deno.makeTempDir({ dir: "/var/tmp", prefix: "handed-over-" });
  const sh = (line: string) => must(["sh", "-ec", `cd ${root}; ${line}`]);
  await sh(`mkdir -p a b data/sub; seq 20000 >data/sub/rows; ln -s sub data/link; echo 1 >file
    truncate -s 1M data/sparse; mkfifo data/pipe; cp -p data/sub/rows before`);
  const pair = new PatchPair({ source: `${root}/a`, target: `${root}/b` });
  const names = [`${root}/data`, `${root}/file`];
  const parts = names.map((name) => ({ name, sentAs }));
  await pair.copy(names);
  return {
    root,
    sh,
    pair,
    parts,
    compare: (to = "b") => noteUnchanged(pair.source, pair.sender, { names, to, sentAs }, signal),
    states: async () =>
      (await pair.source.received.presentData(parts, signal)).map(({ state }) => state).join(),
    async [Symbol.asyncDispose]() {
      await pair[Symbol.asyncDispose]();
      await Deno.remove(root, { recursive: true });
    },
  };
}

/** Waits until new files get a later time than the earlier ones, because timestamps are coarse. */
const LATER = "touch 1; until touch 2; [ 2 -nt 1 ]; do :; done";

const CHANGES = {
  "a byte that keeps the size and the time":
    "printf x | dd of=data/sub/rows bs=1 seek=50000 conv=notrunc; touch -r before data/sub/rows",
  "a byte in a hole": "cp -p data/sparse 0; printf x 1<>data/sparse; touch -r 0 data/sparse",
  "a new file": "touch data/sub/new",
  "a removed file": "rm data/sub/rows",
  "a renamed file": "mv data/sub/rows data/sub/other",
  "another mode": "chmod 700 data/sub",
  "another target of a link": "ln -sfn sparse data/link",
};

for (const [change, command] of Object.entries(CHANGES)) {
  Deno.test(`handed-over data is in the way after ${change}`, async () => {
    await using home = await homeAfterLastCopy();
    await home.sh(command);
    await home.compare();
    assert.equal(await home.states(), "unique,spare");
  });
}

Deno.test("handed-over data is in the way unless it was compared with that copy", async () => {
  await using home = await homeAfterLastCopy();
  assert.equal(await home.states(), "unique,unique");
  await home.compare("another node");
  assert.equal(await home.states(), "unique,unique");
  await home.sh("rm -r a/fleet-volumes/outgoing");
  await home.compare();
  assert.equal(await home.states(), "unique,unique");
});

Deno.test("a write after the comparison is in the way, and a work folder is not", async () => {
  await using home = await homeAfterLastCopy();
  await home.sh("touch data/lock; rm data/lock");
  await home.compare();
  await home.sh(`${LATER}; echo 2 >file`);
  makeWorkFolder(newWorkPath(`${home.root}/data`));
  assert.equal(await home.states(), "spare,unique");
});

Deno.test("the return sets unchanged data aside until it expires, as a move does", async () => {
  await using home = await homeAfterLastCopy();
  const { source } = home.pair;
  const part = home.parts[0]!;
  const own = await source.engine.ownFolder(signal);
  const next = `${own}/incoming/${keyOf(own, part.name)}/next`;
  await home.compare();
  await home.sh(`mkdir -p ${next}; echo moved >${next}/f`);
  const request = { at: new Date(0).toISOString(), parts: [part], sparesUnique: true };
  await source.received.adoptAll("replace", "incoming", request, signal);
  assert.deepEqual((await keptOn(source)).map(({ reason }) => reason), ["moved"]);
  await source.expireMoved(Date.now() + 2 * MOVED_KEPT_MS, [], signal);
  assert.equal(Deno.readTextFileSync(`${part.name}/f`), "moved\n");
  assert.deepEqual(await keptOn(source), []);
});
