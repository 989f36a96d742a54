/** No user of stamps misses a write that leaves the stamp as it was. */
import assert from "node:assert/strict";
import { withFolder } from "@/tests/support/changing_trees.ts";
import { addOldFile, HIDDEN_WRITES, NEW_TEXT } from "@/tests/support/hidden_writes.ts";
import { needing } from "@/tests/support/needs.ts";
import { PatchPair, withoutMargin } from "@/tests/support/patch_pair.ts";
import { landingOf } from "../../copies/adapters/kept_copies.ts";
import { fingerprintOf } from "../../freeze/adapters/fingerprint.ts";
import type { Area } from "../../replace/adapters/areas.ts";
import { FetchedComparison } from "../../replace/adapters/compare_with_fetched.ts";
import { LocalCopy } from "./agent/local_copy.ts";
import { startInnerHelper } from "@/tests/support/inner_helper.ts";

const { test } = needing("mount rights", "mkfs.ext4", "python3", "bindfs");
const { signal } = new AbortController();

interface World {
  readonly root: string;
  readonly sh: (script: string) => Promise<string>;
  /** The folder with the file `file`. */
  readonly data: string;
  /** Runs the first read, and hides a write behind it. */
  readonly hideWrite: (read: () => Promise<unknown>) => Promise<void>;
}

async function pairIn({ root, sh }: Pick<World, "root" | "sh">): Promise<PatchPair> {
  await sh("mkdir source target");
  return new PatchPair({ source: `${root}/source`, target: `${root}/target` });
}

for (const [title, write] of Object.entries(HIDDEN_WRITES)) {
  const withWrite = (run: (world: World) => Promise<void>) => () =>
    withFolder(async (root, sh) => {
      const old = await addOldFile(`${root}/disk`);
      using _ = withoutMargin(5_000);
      await run({ root, sh, data: `${old.disk}/data`, hideWrite: (read) => write(old, read) });
    });

  test(
    `a move has ${title}`,
    withWrite(async (world) => {
      const { data, hideWrite } = world;
      await using pair = await pairIn(world);
      await hideWrite(() => pair.patch([data], "use"));
      await pair.patch([data], "unused");
      const arrived = `${landingOf(pair.directoryOf(data, "incoming"))}/next`;
      assert.equal(await Deno.readTextFile(`${arrived}/file`), NEW_TEXT);
    }),
  );

  test(
    `a standby copy has ${title}, or is not skipped`,
    withWrite(async (world) => {
      const { data, hideWrite } = world;
      await using pair = await pairIn(world);
      const copied = () => Deno.readTextFile(`${pair.trees([data])[0]}/file`);
      // After two copies the data counts as idle, so that no audit reads it.
      for (let copy = 0; copy < 2; copy++) await pair.copy([data]);
      let before: string | undefined;
      await hideWrite(async () => {
        before = await fingerprintOf([data], signal);
        await pair.copy([data]);
      });
      const isSkipped = before !== undefined && before === await fingerprintOf([data], signal);
      if (!isSkipped) await pair.copy([data]);
      assert.equal(await copied(), NEW_TEXT);
    }),
  );

  test(
    `a checkpoint has ${title}`,
    withWrite(async ({ root, data, hideWrite }) => {
      await using copy = new LocalCopy(startInnerHelper, root, [{
        from: data,
        to: `${root}/copy`,
      }]);
      await hideWrite(() => copy.pass({ isLive: true, signal }));
      await copy.pass({ isLive: false, signal });
      assert.equal(await Deno.readTextFile(`${root}/copy/file`), NEW_TEXT);
    }),
  );

  test(
    `a restore does not leave ${title} in place`,
    withWrite(async (world) => {
      const { root, sh, data, hideWrite } = world;
      await sh("cp -a disk/data fetched");
      const from = `${root}/fetched`;
      const areas: Area[] = [
        { name: data, inner: "", path: data, from, zone: "", holes: [], isReadOnly: false },
      ];
      const comparison = new FetchedComparison();
      await hideWrite(async () => {
        await sh("touch -r disk/data/file fetched/file");
        await comparison.readAhead(startInnerHelper, areas, signal);
      });
      const [same] = await comparison.unchanged(startInnerHelper, areas, signal);
      assert.equal(same!.has("/file"), false);
    }),
  );
}

test("a large file that is open and idle is not read again", () =>
  withFolder(async (root, sh) => {
    using _ = withoutMargin(5_000);
    await sh("mkdir data; head -c 8M /dev/urandom >data/table");
    using _open = await Deno.open(`${root}/data/table`, { write: true });
    await using pair = await pairIn({ root, sh });
    const readBytes = () =>
      parseInt(Deno.readTextFileSync("/proc/thread-self/io").split("rchar:")[1]!);
    await pair.patch([`${root}/data`], "use");
    const before = readBytes();
    await pair.patch([`${root}/data`], "unused");
    assert(readBytes() - before < 4 * 1024 * 1024);
  }));

test("a copy from a watched disk has a rollback, of which no notice tells", () =>
  withFolder(async (root, sh) => {
    using _ = withoutMargin();
    await sh(
      "mkdir disk; mount -t tmpfs none disk; mkdir disk/data; cd disk; seq 9 | split -l1 - data/",
    );
    const names = [`${root}/disk/data`];
    await using pair = await pairIn({ root, sh });
    await pair.copy(names);
    await sh("echo later >disk/data/ae");
    for (let copy = 0; copy < 2; copy++) await pair.copy(names);
    // As `zfs rollback` does, this undoes the last change behind the back of the watch.
    await sh("cd disk; ln data/ae link; echo 5 >link; rm link");
    await pair.copy(names);
    assert.equal(await Deno.readTextFile(`${pair.trees(names)[0]}/ae`), "5\n");
  }));
