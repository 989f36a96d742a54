/**
 * Cuts the power of one node at a step of a patch, on a disk that forgets what was not flushed. A
 * step is a call that changes a file. With FLEET_FUZZ_SEED, the tests cut at every step.
 */
import assert from "node:assert/strict";
import { exists } from "../../disks/adapters/folders.ts";
import { finishKeeping } from "../../copies/adapters/rotate_copies.ts";
import { libc } from "../../disks/adapters/libc.ts";
import { describeTree, withFolder } from "@/tests/support/changing_trees.ts";
import { DROP_WRITES } from "@/tests/support/drop_writes.ts";
import { needing } from "@/tests/support/needs.ts";
import { PatchPair, withoutMargin } from "@/tests/support/patch_pair.ts";
import { randomChanger } from "@/tests/support/random_changes.ts";

const SEED = Deno.env.get("FLEET_FUZZ_SEED");
const STRIDE = SEED === undefined ? 17 : 1;
const LIBC_STEPS = [
  ...["mkdirat", "unlinkat", "linkat", "symlinkat", "mknodat", "fchownat", "lsetxattr"],
  ...["pwrite", "ftruncate", "fallocate", "copy_file_range", "sync_file_range"],
];
const DENO_STEPS = ["renameSync", "removeSync", "mkdirSync", "writeTextFileSync"];

/** Calls `onStep` before each step, until it is disposed. */
function countingSteps(onStep: () => void): Disposable {
  const stack = new DisposableStack();
  for (const [owner, names] of [[libc, LIBC_STEPS], [Deno, DENO_STEPS]] as const) {
    const calls = owner as unknown as Record<string, (...args: unknown[]) => unknown>;
    for (const name of names) {
      const real = calls[name]!;
      calls[name] = (...args: unknown[]) => (onStep(), real(...args));
      stack.defer(() => calls[name] = real);
    }
  }
  return stack;
}

/** @param keepsNames whether the journal is written first, which keeps names without their data */
function cutPower(folder: string, keepsNames: boolean): void {
  const script = `${keepsNames ? "date >$1/other; sync $1/other" : ""}
    perl -e "$0" $1 $(findmnt -no SOURCE $1)`;
  assert(
    new Deno.Command("sh", { args: ["-ec", script, DROP_WRITES, folder] }).outputSync().success,
  );
}

for (const side of ["source", "target"]) {
  needing("mount rights", "python3").test(
    `a whole copy outlasts each power cut of the ${side}`,
    () =>
      withFolder(async (root, sh) => {
        using _ = withoutMargin();
        await sh(`mkdir source target; truncate -s 400M disk; mkfs.ext4 -q disk
        mount -o loop disk ${side}; mkdir -p source/engine source/a source/b; sync -f ${side}`);
        const names = [`${root}/source/a`, `${root}/source/b`];
        const nodes = { source: `${root}/source/engine`, target: `${root}/target` };
        /** The moments that the target has or may have, oldest first. */
        const moments: string[][] = [];

        /** Returns whether the patch has reached that step. */
        const copyUntil = async (cutStep: number): Promise<boolean> => {
          await using pair = new PatchPair(nodes);
          await using changer = randomChanger(1_000 * Number(SEED ?? 0) + moments.length, names);
          await changer.change(moments.length === 0 ? 40 : 6);
          const beforeFreeze = async () => {
            await changer.change(4);
            moments.push(await describeTree(names));
          };
          let step = 0;
          using _ = countingSteps(() => {
            if (++step !== cutStep) return;
            cutPower(`${root}/${side}`, cutStep % 2 === 0);
            pair.stop();
          });
          await pair.copy(names, { beforeFreeze }).catch((error) => assert(step >= cutStep, error));
          return step >= cutStep;
        };
        const treesOf = (tree: string) => new PatchPair(nodes).trees(names, tree);
        const momentOf = async (tree: string) => {
          const found = JSON.stringify(await describeTree(treesOf(tree)));
          return moments.findLastIndex((moment) => JSON.stringify(moment) === found);
        };

        await copyUntil(Infinity);
        // Patches differ in length, so only a few whole ones in a row show that no step is left.
        for (let step = 1, whole = 0; whole < 3; step += STRIDE) {
          const confirmed = moments.length - 1;
          whole = await copyUntil(step) ? 0 : whole + 1;
          // A patch that has reported its success must outlast a cut too.
          if (whole > 0) cutPower(`${root}/${side}`, false);
          // The old disk takes no more writes. The stopped patch or another test's mount name space
          // can keep it mounted, so the new one is a copy.
          await sh(`umount --lazy ${side}; cp disk copy; mv copy disk; mount -o loop disk ${side}`);
          finishKeeping(`${nodes.target}/fleet-volumes`);
          const least = whole > 0 ? moments.length - 1 : confirmed;
          assert(await momentOf("current") >= least, `the copy after a cut at step ${step}`);
          if (treesOf("previous").every(exists)) assert(await momentOf("previous") >= 0);
          await copyUntil(Infinity);
          assert.deepEqual(await describeTree(treesOf("current")), moments.at(-1));
        }
      }),
  );
}
