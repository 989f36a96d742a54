/**
 * Today's code opens each kind of backup that a release has made. People have such backups, so a
 * sample never changes: if this test fails, mend the code.
 */
import assert from "node:assert/strict";
import { openBackup } from "@/src/adapters/crypto/backup_file.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { ClusterSnapshots } from "@/src/features/backups/recovery/cluster_snapshots.adapters.ts";
import { NodeBackups } from "@/src/features/backups/node_backups.adapters.ts";
import { recordSeal } from "@/src/features/backups/repository/adapters/record_seal.ts";
import { snapshotSource } from "@/src/features/backups/restore/adapters/snapshot_source.ts";
import { recordFrom } from "@/src/features/backups/records/model/stack_backup.ts";
import { readBackup } from "@/src/roles/node/backup.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { needing } from "../../support/needs.ts";
import { PASSWORD, releasedNode, SAMPLES } from "./released_node.ts";
import { readProject } from "@/src/core/stack/load/pasted_project.ts";
import { projectItems } from "@/src/features/backups/restore/core/project_items.ts";
import { isTrusted } from "@/src/features/backups/restore/core/project_trust.ts";
import { api } from "../cluster_api.ts";
import { restoreSnapshot } from "../../support/backup_node.ts";

const { signal } = new AbortController();
const tablesOf = async (sealed: Uint8Array) =>
  readBackup(await openBackup(sealed, PASSWORD), FEATURES).tables;

for (const { commit, version, level } of SAMPLES) {
  Deno.test(`a cluster's backup of ${version} has its stack, with the way back`, async () => {
    await using node = await releasedNode(commit);
    const tables = await tablesOf(await Deno.readFile(`${node.folder}/cluster.backup`));
    assert.deepEqual(tables.stack.map(({ ID, Rules }) => [ID, Rules]), [["shop", "compose"]]);
    assert.deepEqual(tables.version.map(({ Number }) => Number).sort(), [1, 2]);
    for (const { File } of tables.version) assert.match(File, /WORD: \$WORD/);
    assert.equal(tables.backup[0]?.GoodBackup?.StackVersion, 2);
    assert.equal(tables.update[0]?.Checkpoint?.Parts.length, 4);
    if (level < 5) return;
    assert.ok(tables.stack[0]?.Home, "the project has its node");
    assert.equal(tables.check[0]?.Repositories.length, 1);
    if (level < 6) return;
    const { Standby } = tables.stack[0]!;
    assert.partialDeepStrictEqual(Standby, { EveryMs: 60_000, TakeOverMs: 45_000 });
    assert.equal(Standby?.Node?.Images.length, 1);
    if (level < 7) return;
    const web = tables.service.find(({ Spec }) => Spec.Name === "shop_web");
    assert.equal(web?.StoredEdits?.Files.length, 1, "the edit of its secret's file");
  });

  needing("restic").test(`a repository of ${version} gives its backups back`, async (t) => {
    await using node = await releasedNode(commit);
    const { dataDir, engine, volumes } = node;
    const access = { url: `${node.folder}/repository`, password: PASSWORD, env: {} };
    const backups = new NodeBackups(engine, volumes, dataDir);
    await backups.start();
    const restored = async (name: string, snapshot: string) => {
      await restoreSnapshot({ volumes, backups }, { access, names: [name], snapshot });
      return node.wordOf(name);
    };
    const snapshots = await backups.snapshots(access, undefined, signal);
    const ofVolumes = snapshots.filter(({ Stack }) => Stack === undefined);
    const ofStacks = await backups.stacks(access, signal);
    const snapshotOf = (name: string) => ofVolumes.find(({ Volume }) => Volume === name)!;

    await t.step("one volume", async () => {
      const { ID, Node, Slots, With = [] } = snapshotOf("shop_cache");
      assert.deepEqual([Node, Slots, With], ["h1", ["shop_cache.1"], []]);
      assert.equal(await restored("shop_cache", ID), "single\n");
    });

    await t.step("a volume with its task's folder and file", async () => {
      const { ID, With = [] } = snapshotOf("shop_db");
      assert.equal(await restored("shop_db", ID), "several\n");
      // The place of these two is outside the sample, and a restore would work on that disk.
      const wanted = new Map(With.map((name) => [name, ID]));
      const source = await snapshotSource(backups.restic(access), wanted, signal);
      const paths = With.map((name) => source.origins.get(name)!.from);
      await source.write(paths, `${node.folder}/fetched`, signal);
      const fetched = await must(["grep", "-rhx", "several", `${node.folder}/fetched`]);
      assert.equal(fetched, "several\nseveral\n");
    });

    await t.step("a stack with its record", async () => {
      const [backup, ...others] = ofStacks.filter(({ Stack }) => Stack !== "diary");
      assert.deepEqual([backup?.Stack, backup?.Version, others], ["shop", 2, []]);
      // Since 0.5.0, the sample's password was changed after this backup.
      const { cluster } = await tablesOf(await Deno.readFile(`${node.folder}/cluster.backup`));
      const { OldPasswords = [] } = cluster[0]!.BackupRepository!;
      assert.equal(OldPasswords.length, level < 5 ? 0 : 1);
      const { State, Parts } = await recordFrom(
        (offset) => backups.records.read(access, backup!.ID, offset, signal),
        recordSeal,
        { Password: PASSWORD, OldPasswords },
      );
      const web = State.Services.find(({ Name }) => Name === "shop_web");
      assert.deepEqual(web?.TaskTemplate?.ContainerSpec?.Env, ["WORD=second"]);
      assert.match(State.Version!.File, /WORD: \$WORD/);
      assert.deepEqual(State.Files.map(({ Spec }) => atob(Spec?.Data ?? "")), ["hush\n"]);
      assert.equal(Parts.length, 4);
      const [kept, Folder] = [State.Version!, State.Version!.Folder!];
      const { file } = await readProject("shop", kept);
      const { items } = projectItems({ stack: "shop", state: State, version: kept, Folder, file });
      assert.match(
        items.map(({ role, packed }) => `${role} ${atob(packed)}`).join(""),
        /^secret .*\nhush\nvariables .*\nWORD=second\n[^]*compose [^]*WORD: \$WORD/,
      );
      // This cluster does not know who has made the first version. Since 0.5.0, a version tells.
      const paths = items.map(({ path }) => path);
      assert.equal(isTrusted(api().store, "shop", State, paths), level >= 5);
      const { Snapshot } = Parts.find(({ Name }) => Name === "shop_db")!;
      assert.equal(await restored("shop_db", Snapshot), "stack\n");
    });

    await t.step("the cluster's state", async () => {
      await Deno.mkdir(`${dataDir}/images/uploads`, { recursive: true });
      const states = new ClusterSnapshots(access, dataDir);
      const [newest] = await states.states(signal);
      const { cluster } = await tablesOf(await states.readState(newest!.ID, signal));
      assert.deepEqual(cluster.map(({ ID }) => ID), [newest!.Maker.ID]);
    });

    if (level < 4) return;
    const [good, emptied] = ofVolumes.filter(({ Volume }) => Volume === "blog_inbox")
      .toSorted((a, b) => Date.parse(a.Time) - Date.parse(b.Time));

    await t.step("the last good backup, and a loss that a backup by hand has accepted", () => {
      assert.deepEqual(good?.LastGoodOf, ["blog_inbox"]);
      assert.partialDeepStrictEqual(emptied?.Lost, [{
        Kind: "emptied",
        Good: good!.ID,
        IsTold: true,
      }]);
    });

    await t.step("the owner and the mode of the folder above the data", async () => {
      const wanted = new Map([["blog_inbox", good!.ID]]);
      const { origins } = await snapshotSource(backups.restic(access), wanted, signal);
      assert.deepEqual(origins.get("blog_inbox")?.parents?.[0], { uid: 12, gid: 34, mode: 0o750 });
    });

    if (level < 6) return;

    await t.step("a partial backup names the file that it lacks, and has the rest", async () => {
      const [partial, whole] = ofStacks.filter(({ Stack }) => Stack === "diary");
      assert.match(partial!.Missing!.join(), /^\/[^,]*\/diary\/log$/);
      assert.equal(whole!.Missing, undefined);
      const { ID } = snapshots.find(({ Stack, Missing }) => Stack === "diary" && Missing)!;
      assert.equal(await restored("diary_pages", ID), "partial\n");
    });
  });
}
