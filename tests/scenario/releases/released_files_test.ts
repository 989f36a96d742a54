/**
 * Today's code opens the files of a released node. People have such files, so a sample never
 * changes: if this test fails, mend the code.
 */
import assert from "node:assert/strict";
import { gunzipSync } from "node:zlib";
import { belongTogether } from "@/src/adapters/crypto/certificates.ts";
import { SavedLogs } from "@/src/adapters/docker/saved_logs.ts";
import { DayRecorder } from "@/src/adapters/health/day_recorder.ts";
import { AssignmentFiles } from "@/src/adapters/host/assignment_files.ts";
import { dataKeys, stateFiles } from "@/src/adapters/host/data_directory.ts";
import { RaftLogStore } from "@/src/adapters/sqlite/raft_log_store.ts";
import { WorkerTaskStore } from "@/src/adapters/sqlite/worker_task_store.ts";
import { silentLogger } from "@/src/base/log.ts";
import { decodeChanges } from "@/src/core/store/codec.ts";
import { NodeVolumes } from "@/src/features/volumes/node_volumes/node_volumes.adapters.ts";
import { listAside } from "@/src/features/volumes/set_aside/adapters/entries.ts";
import { Checkpoints } from "@/src/features/volumes/checkpoints/adapters/checkpoints.ts";
import { keptSource } from "@/src/features/volumes/kept/adapters/kept_source.ts";
import { readJournal } from "@/src/features/volumes/replace/adapters/journal.ts";
import { recordsIn } from "@/src/features/volumes/replace/adapters/swap_records.ts";
import { isStillUntouched } from "@/src/features/volumes/replace/adapters/untouched.ts";
import { openDataGuard } from "@/src/features/volumes/guard/open_guards.wiring.ts";
import type { AgentOptions } from "@/src/model/cluster/agent_options.ts";
import { DAY_STEP_MS } from "@/src/model/metrics/day_steps.ts";
import { loadIdentity } from "@/src/roles/node/identity.ts";
import { loadTunnel } from "@/src/roles/node/tunnel/stored.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { nodeFiles } from "@/src/wiring/node.ts";
import { OneContainer } from "../../support/backup_node.ts";
import { needing } from "../../support/needs.ts";
import { releasedNode, SAMPLES } from "./released_node.ts";
import { startInnerHelper } from "../../support/inner_helper.ts";

const { signal } = new AbortController();
const ALL_DATA = ["files", "shop_cache", "shop_db", "state"];
const lastWords = (names: readonly string[]) => names.map((name) => name.split("/").at(-1)).sort();

for (const { commit, version, level } of SAMPLES) {
  Deno.test(`a node of ${version} keeps its files`, async (t) => {
    await using node = await releasedNode(commit);
    const { dataDir, engine, volumes } = node;
    const files = stateFiles(dataDir, {});
    const keys = dataKeys(files, { mayCreate: false });
    const { nodeId } = loadIdentity(files, { belongTogether })!.identity;

    await t.step("the manager's log", () => {
      const log = RaftLogStore.open(`${dataDir}/raft.db`, keys);
      const entries = log.entries(log.firstIndex(), log.lastIndex() + 1, Infinity);
      log.close();
      const tables = new Set(
        entries.filter(({ type, data }) => type === "normal" && data.length > 0)
          .flatMap(({ data }) => decodeChanges(data, FEATURES)).map(({ table }) => table),
      );
      const wanted = ["stack", "version", "deployment", "backup", "update", "happening"] as const;
      assert.deepEqual(wanted.filter((table) => !tables.has(table)), []);
    });

    await t.step("the tasks, the assignments and the tunnel", async () => {
      const store = WorkerTaskStore.open(`${dataDir}/worker.db`, keys);
      const tasks = await store.list().finally(() => store.close());
      assert.equal(tasks.filter(({ status }) => status?.State === "running").length, 2);
      const inMemory = { memoryFolder: `${node.folder}/none`, ensureInMemory: async () => {} };
      const assigned = new AssignmentFiles({ nodeId, keys, dataDir, ...inMemory }).read();
      assert.ok(assigned?.some(({ kind }) => kind === "network"));
      assert.ok(loadTunnel(files, nodeId)?.keys);
    });

    await t.step("the ledger of its data", async () => {
      const records = await openDataGuard(engine, volumes, silentLogger).recall(nodeId, signal);
      const known = records.filter(({ Name, Own }) =>
        Own.Filled && Own.Users.length > 0 && !/blog|diary/.test(Name)
      );
      assert.deepEqual(lastWords(known.map(({ Name }) => Name)), ALL_DATA);
    });

    await t.step("the log of a removed container", async () => {
      const logs = new SavedLogs(`${dataDir}/logs`, engine, silentLogger, () => 0);
      const [first] = await logs.list("shop");
      assert.match(new TextDecoder().decode(await logs.read(first!.Task)), /first runs/);
    });

    await t.step("the day's charts", () => {
      const { Node } = JSON.parse(`${gunzipSync(Deno.readFileSync(`${dataDir}/day.json.gz`))}`);
      const recorder = new DayRecorder(engine, { folder: dataDir, address: () => "" });
      assert.ok(recorder.of(undefined, Node.Step * DAY_STEP_MS).Memory.at(-1)! > 0);
    });

    await t.step("a checkpoint of volumes, a folder and a file", async () => {
      const kept = listAside(node.own).filter(({ kind }) => kind === "checkpoint");
      assert.deepEqual(lastWords(kept.map(({ name }) => name)), ALL_DATA);
      for (const { name, path } of kept) {
        const file = name.endsWith("/state") ? path : `${path}/word`;
        assert.equal(Deno.readTextFileSync(file), "checkpoint\n", name);
      }
      // A restore of the folder and the file would write outside the sample.
      const names = ["shop_db", "shop_cache"];
      const parts = names.map((name) => ({ name, version: kept[0]!.id.split("@")[1]! }));
      const request = { at: new Date().toISOString(), parts };
      await new Checkpoints(volumes).replace("replace", request, signal);
      assert.deepEqual(names.map(node.wordOf), ["checkpoint\n", "checkpoint\n"]);
    });
  });

  if (level < 4) continue;

  Deno.test(`the spare copies of ${version} mend its identity and keys`, async () => {
    await using node = await releasedNode(commit);
    const { dataDir } = node;
    const names = ["node.json", "node.crt", "node.key", "ca.crt", "data.key"];
    const whole = names.map((name) => Deno.readTextFileSync(`${dataDir}/${name}`));
    for (const name of names) Deno.truncateSync(`${dataDir}/${name}`, 10);
    const files = nodeFiles({ dataDir } as AgentOptions, silentLogger);
    assert.deepEqual(names.map((name) => files.read(name)), whole);
  });

  // The journal names root as the owner of its folder.
  needing("root").test(`a node of ${version} keeps the work of its restores`, async (t) => {
    await using node = await releasedNode(commit);
    const { own, volumes: { received } } = node;
    const asideOf = (volume: string) => listAside(own).find(({ name }) => name === volume)!;

    await t.step("an interrupted swap finishes, and sets the old files aside", async () => {
      const job = readJournal(recordsIn(own)[0]!);
      assert.ok(isStillUntouched(own, job), "the job has its note, and no outcome yet");
      await received.finishInterruptedRenames(signal);
      assert.equal(node.wordOf("blog_drafts"), "saved\n");
      assert.equal(Deno.readTextFileSync(`${asideOf("blog_drafts").path}/word`), "replaced\n");
      assert.deepEqual(recordsIn(own), []);
    });

    const { id } = asideOf("blog_posts");
    const names = ["blog_posts"];

    await t.step("a finished restore is not repeated", async () => {
      const job = { at: id.split("@")[1]!, names, source: () => assert.fail("it fetches again") };
      const results = await received.restore("replace", job, signal);
      assert.partialDeepStrictEqual(results, [{ name: "blog_posts", kept: "whole" }]);
    });

    await t.step("data that was set aside from two disks comes back", async () => {
      const source = () => keptSource(own, new Map([["blog_posts", id]]));
      await received.restore("replace", { at: new Date().toISOString(), names, source }, signal);
      for (const file of ["word", "disk/word"]) {
        const path = `${node.engine.folder}/volumes/blog_posts/_data/${file}`;
        assert.equal(Deno.readTextFileSync(path), "replaced\n", file);
      }
    });
  });

  if (level < 6) continue;

  needing("root").test(`a standby of ${version} takes over with its newest copy`, async () => {
    await using node = await releasedNode(commit);
    const engine = new OneContainer(`${node.folder}/standby`);
    engine.running = false;
    const { received } = new NodeVolumes(engine, node.dataDir, silentLogger, startInnerHelper);
    // The folder and the file would be put outside the sample.
    const parts = ["shop_db", "shop_cache"].map((name) => ({ name, labels: {} }));
    const dataOf = (volume: string) => `${engine.folder}/volumes/${volume}/_data`;
    for (const { name } of parts) await Deno.mkdir(dataOf(name), { recursive: true });
    await received.adoptAll("replace", "copies", { at: new Date().toISOString(), parts }, signal);
    for (const { name } of parts) {
      assert.equal(Deno.readTextFileSync(`${dataOf(name)}/word`), "copied\n", name);
    }
    const unchanged = `${dataOf("shop_db")}/other`;
    assert.equal(Deno.readTextFileSync(unchanged), "unchanged\n");
    assert.equal(Deno.statSync(unchanged).nlink, 1, "the copy before has shared this file");
  });
}
