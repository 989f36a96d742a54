/**
 * Today's code opens what 0.1.0 and 0.2.0 have stored. `tests/lab/support/write_early_sample.ts` has
 * made the samples, which never change: if this test fails, mend the code.
 */
import assert from "node:assert/strict";
import { openBackup } from "@/src/adapters/crypto/backup_file.ts";
import { belongTogether } from "@/src/adapters/crypto/certificates.ts";
import { AssignmentFiles } from "@/src/adapters/host/assignment_files.ts";
import { dataKeys, stateFiles } from "@/src/adapters/host/data_directory.ts";
import { exists } from "@/src/adapters/host/maybe_file.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { WorkerTaskStore } from "@/src/adapters/sqlite/worker_task_store.ts";
import { silentLogger } from "@/src/base/log.ts";
import { MemoryStore } from "@/src/core/store/memory_store.ts";
import { NodeBackups } from "@/src/features/backups/node_backups.adapters.ts";
import { snapshotSource } from "@/src/features/backups/restore/adapters/snapshot_source.ts";
import { NodeVolumes } from "@/src/features/volumes/node_volumes/node_volumes.adapters.ts";
import { listAside } from "@/src/features/volumes/set_aside/adapters/entries.ts";
import { readBackup } from "@/src/roles/node/backup.ts";
import { loadIdentity } from "@/src/roles/node/identity.ts";
import { loadTunnel } from "@/src/roles/node/tunnel/stored.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { OneContainer } from "../../support/backup_node.ts";
import { needing } from "../../support/needs.ts";
import { PASSWORD, releasedNode } from "./released_node.ts";
import { migrateInPlace, storeIn } from "./released_store.ts";
import { startInnerHelper } from "../../support/inner_helper.ts";

const EARLY_SAMPLES = [
  { commit: "3cc8c55", format: 0 },
  { commit: "ee5c4e6", format: 1 },
  { commit: "a61151d", format: 2 },
] as const;
const { signal } = new AbortController();

/** Migrates the store, and checks that none of the release's data is lost. */
function checkWhole(store: MemoryStore, format: number, dataDir: string): void {
  migrateInPlace(store);
  const web = store.byName("service", "shop_web")!.Spec.TaskTemplate!.ContainerSpec!;
  assert.deepEqual(web.Env, ["WORD=second"]);
  assert.equal(atob(store.get("secret", web.Secrets![0]!.SecretID!)!.Spec.Data!), "hush\n");
  assert.equal(atob(store.get("config", web.Configs![0]!.ConfigID!)!.Spec.Data!), "hello\n");
  assert.ok(store.byName("network", "shop_default")?.VNI);
  if (format === 0) return;
  const versions = [...store.all("version")];
  assert.deepEqual(versions.map(({ Number }) => Number).sort(), [1, 2]);
  for (const { File } of versions) assert.match(File, /WORD/);
  assert.equal(store.count("user"), 1);
  assert.equal(store.get("volume", "shop_db")?.Copies?.length, 1);
  const [digest] = /[0-9a-f]{64}/.exec(JSON.stringify([...store.all("image")]))!;
  assert.ok(exists(`${dataDir}/images/sha256/${digest}`), "the image has its file");
}

for (const { commit, format } of EARLY_SAMPLES) {
  Deno.test(`a node of ${commit} keeps its files`, async (t) => {
    await using node = await releasedNode(commit);
    const { dataDir } = node;
    const files = stateFiles(dataDir, {});
    const keys = dataKeys(files, { mayCreate: false });
    const { nodeId } = loadIdentity(files, { belongTogether })!.identity;

    await t.step("the manager's log", () => {
      const store = storeIn(dataDir);
      assert.equal(store.get("node", nodeId)?.Description?.Hostname, "h1");
      checkWhole(store, format, dataDir);
    });

    await t.step("the cluster's backup", async () => {
      const sealed = await Deno.readFile(`${node.folder}/cluster.backup`);
      const { index, tables } = readBackup(await openBackup(sealed, PASSWORD), FEATURES);
      const store = new MemoryStore(FEATURES);
      store.restore(index, tables);
      checkWhole(store, format, dataDir);
    });

    await t.step("the tasks", async () => {
      const store = WorkerTaskStore.open(`${dataDir}/worker.db`, keys);
      const tasks = await store.list().finally(() => store.close());
      assert.equal(tasks.filter(({ status }) => status?.State === "running").length, 1);
    });

    if (format < 1) return;

    await t.step("the data that a restore has set aside", () => {
      const words = listAside(node.own).map(({ name, path }) => [
        name,
        Deno.readTextFileSync(`${path}/word`),
      ]);
      assert.deepEqual(words, [["shop_db", "replaced\n"]]);
    });

    if (format < 2) return;

    await t.step("the assignments and the tunnel", () => {
      const inMemory = { memoryFolder: `${node.folder}/none`, ensureInMemory: async () => {} };
      const assigned = new AssignmentFiles({ nodeId, keys, dataDir, ...inMemory }).read();
      assert.ok(assigned?.some(({ kind }) => kind === "network"));
      assert.ok(loadTunnel(files, nodeId)?.keys);
    });
  });

  if (format < 1) continue;

  needing("restic").test(`a repository of ${commit} gives its backup back`, async () => {
    await using node = await releasedNode(commit);
    const access = { url: `${node.folder}/repository`, password: PASSWORD, env: {} };
    const backups = new NodeBackups(node.engine, node.volumes, node.dataDir);
    await backups.start();
    const [snapshot] = await backups.snapshots(access, "shop_db", signal);
    const wanted = new Map([["shop_db", snapshot!.ID]]);
    const source = await snapshotSource(backups.restic(access), wanted, signal);
    await source.write([source.origins.get("shop_db")!.from], `${node.folder}/fetched`, signal);
    assert.equal(await must(["grep", "-rh", "", `${node.folder}/fetched`]), "saved\n");
  });

  needing("root").test(`a standby of ${commit} takes over with its copy`, async () => {
    await using node = await releasedNode(commit);
    const engine = new OneContainer(`${node.folder}/standby`);
    engine.running = false;
    const { received } = new NodeVolumes(engine, node.dataDir, silentLogger, startInnerHelper);
    const data = `${engine.folder}/volumes/shop_db/_data`;
    await Deno.mkdir(data, { recursive: true });
    const request = { at: new Date().toISOString(), parts: [{ name: "shop_db", labels: {} }] };
    await received.adoptAll("replace", "copies", request, signal);
    assert.equal(Deno.readTextFileSync(`${data}/word`), "copied\n");
  });
}
