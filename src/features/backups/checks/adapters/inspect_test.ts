/** Damages real repositories. `FLEET_FUZZ_SEED` chooses other files and bytes, and runs all cases. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { cpSync } from "node:fs";
import { withBackups } from "@/tests/support/backup_node.ts";
import { serveBackups } from "@/tests/support/backup_server.ts";
import { addBackups } from "@/tests/support/many_backups.ts";
import { needing } from "@/tests/support/needs.ts";
import { quickRepository } from "@/tests/support/quick_repository.ts";
import { isOlder } from "@/src/base/versions.ts";
import { type RepositoryAccess, RESTIC } from "../../repository/model/backup_repository.ts";
import type { Inspection } from "../check_calls.model.ts";
import { backupCheck, type RepositoryCheck } from "../../records/model/repository_check.ts";
import { discardTree } from "@/src/features/volumes/disks/adapters/folders.ts";
import { snapshotSource } from "../../restore/adapters/snapshot_source.ts";
import { inspectRepository } from "./inspect.ts";
import { forgetDamaged } from "./forget_damaged.ts";
import { repairRepository } from "./repair.ts";
import { checkRestorable } from "./restorable.ts";

const { test } = needing("restic");
const signal = new AbortController().signal;
const SEED = Deno.env.get("FLEET_FUZZ_SEED") ?? "1";
/** Each case takes seconds. The other tests have the packs of photos. */
const USUAL =
  /cut pack of trees|changed index|cut snapshot|removed older|removed person's|nodes'|config/;
const PASSWORD = "the person's password";

const bytesOf = (name: string, outputLength: number) =>
  createHash("shake256", { outputLength }).update(`${SEED} ${name}`).digest();
const below = (name: string, count: number): number => bytesOf(name, 4).readUInt32LE() % count;

const filesIn = (folder: string): string[] =>
  [...Deno.readDirSync(folder)].flatMap(({ name, isFile }) =>
    isFile ? `${folder}/${name}` : filesIn(`${folder}/${name}`)
  );
const sizeOf = (path: string): number => Deno.statSync(path).size;
const contentsOf = (folder: string): string[] =>
  filesIn(folder).sort().map((path) =>
    `${path.slice(folder.length)} ${
      createHash("sha1").update(Deno.readFileSync(path)).digest("hex")
    }`
  );

function harm(how: string, path: string, at: number = sizeOf(path) >> 1): void {
  const bytes = Deno.readFileSync(path);
  Deno.removeSync(path);
  if (how === "emptied") Deno.writeTextFileSync(path, "");
  if (how === "cut") Deno.writeFileSync(path, bytes.subarray(0, at));
  if (how === "changed") Deno.writeFileSync(path, bytes.with(at, bytes[at]! ^ 0x80));
}

type World = Parameters<Parameters<typeof withBackups>[0]>[0];

/** A stack whose backups each share a photo with the one before. */
async function shop({ backups, data, folder, ...world }: World, remote?: RepositoryAccess) {
  const url = `${folder}/nas`;
  const version = await backups.resticVersion(world.backup.access, signal);
  const more = { forNodes: false, more: ["nodes"], isOld: isOlder(version, RESTIC.compressing) };
  await quickRepository(url, PASSWORD, more);
  const plain = { url, password: "nodes", env: {}, cluster: "c1" };
  const keys = await backups.restic(plain)
    .json<{ id: string; current: boolean }[]>(["key", "list"], { signal });
  const access = remote ?? { ...plain, key: keys.find(({ current }) => current)!.id };
  const backup = { ...world.backup, access, stack: "shop", node: "h1" };
  const made: { ID: string; Time: string; part: string; contents: string[] }[] = [];
  /** In an order that does not depend on restic's random names. */
  const files = new Set<string>();
  const noteFiles = () =>
    filesIn(url).sort((a, b) => sizeOf(a) - sizeOf(b)).forEach((path) => files.add(path));
  let known: RepositoryCheck | undefined;
  const inspect = async (more: Partial<Inspection> = {}) =>
    known = await inspectRepository(backups, {
      ...{ access, at: new Date().toISOString(), read: "share", ...(known && { known }) },
      ...(!remote && { password: PASSWORD }),
      expected: made.slice(-1).map(({ ID, Time }) => ({ Of: "stack", Name: "shop", ID, Time })),
      ...more,
    }, signal);
  async function save(withPass: boolean = true) {
    const parent = withPass ? await backups.readAhead(backup, signal) : "";
    const part = (await backups.save(backup, "freeze", parent, signal)).snapshot.slice(0, 8);
    const piece = { offset: 0, text: `record of ${part}`, last: { parts: [part] } };
    noteFiles();
    const ID = (await backups.records.write(backup, piece, signal)).slice(0, 8);
    noteFiles();
    made.push({ ID, Time: new Date().toISOString(), part, contents: contentsOf(data) });
    return made.at(-1)!;
  }
  const plan = (part: string) =>
    snapshotSource(backups.restic(access), new Map([["db_data", part]]), signal);
  return {
    ...{ url, access, made, files, inspect, save, plan },
    photos: () => [...files].filter((path) => /\/data\//.test(path) && sizeOf(path) > 20_000),
    async fill(count: number) {
      for (let n = 0; n < count; n++) {
        await Deno.mkdir(`${data}/${n}`);
        await Deno.writeFile(`${data}/${n}/photo`, bytesOf(`photo ${n}`, 30_000));
        await discardTree(`${data}/${n - 2}`);
        await save(false);
      }
    },
    /** As on a new machine. */
    async restores({ ID, part, contents }: typeof made[number]) {
      await Promise.all(
        [`${backups.folder}/cache`, `${folder}/out`].map((one) => discardTree(one)),
      );
      assert.equal((await backups.records.read(access, ID, 0, signal)).Text, `record of ${part}`);
      await (await plan(part)).write([`/${part}${data}`], `${folder}/out`, signal);
      assert.deepEqual(contentsOf(`${folder}/out/${part}${data}`), contents);
    },
    async repair() {
      await repairRepository(
        backups,
        { access, password: PASSWORD, damage: known!.Damage! },
        signal,
      );
      return await inspect({ read: "nothing", isAfterRepair: true });
    },
    remember: (check?: RepositoryCheck) => void (known = check),
  };
}

test("after any damage, each backup that a round of checks calls good restores byte for byte", (t) =>
  withBackups(async (world) => {
    const { url, access, made, files, ...it } = await shop(world);
    await it.fill(3);
    const sound = await it.inspect({ read: "nothing" });
    const [photos, cache] = [it.photos(), `${world.backups.folder}/cache`];
    for (const path of [url, cache]) cpSync(path, `${path}.whole`, { recursive: true });
    const having = (text: string) => [...files].filter((path) => path.startsWith(`${url}/${text}`));
    const nodesKey = having(`keys/${access.key}`);
    const kinds = {
      "pack of a photo": photos,
      "pack of trees or of a record": having("data").filter((path) => !photos.includes(path)),
      "index": having("index"),
      "snapshot": having("snapshots"),
      "older record": having(`snapshots/${made[1]!.ID}`),
      "person's key": having("keys").filter((path) => !nodesKey.includes(path)),
      "nodes' key": nodesKey,
      "config": having("config"),
    };
    for (const [kind, paths] of Object.entries(kinds)) {
      for (const how of ["removed", "emptied", "cut", "changed"]) {
        if (!Deno.env.has("FLEET_FUZZ_SEED") && !USUAL.test(`${how} ${kind}`)) continue;
        await t.step(`seed ${SEED}: ${how} ${kind}`, async ({ name }) => {
          for (const path of [url, cache]) {
            await discardTree(path);
            cpSync(`${path}.whole`, path, { recursive: true });
          }
          made.length = 3;
          it.remember(sound);
          const path = paths[below(name, paths.length)]!;
          // The beginning of a key has only remarks, such as a host name.
          const back = below(`${name} at`, kind.endsWith("key") ? 150 : sizeOf(path));
          harm(how, path, sizeOf(path) - 1 - back);
          if (kind === "config" || kind === "nodes' key") return await assert.rejects(it.inspect());

          const check = await it.inspect().then((first) => first.ReadAt ? first : it.inspect());
          assert.equal(check.ReadAt, check.CheckedAt);
          assert.equal(check.Damage?.LacksKey ?? false, kind === "person's key");
          for (const one of made) {
            if (!backupCheck(check, one).Damaged) await it.restores(one);
            else if (how === "removed") await assert.rejects(it.restores(one));
          }
          assert.ok(check.Damage);

          const { Damage: left } = await it.repair();
          assert.ok(!left || (left.IsRepaired && kind !== "index"), JSON.stringify(left));
          await it.restores(await it.save());
          const { Snapshots: damaged = [] } = (await it.inspect({ read: "all" })).Damage ?? {};
          assert.ok(!damaged.includes(made.at(-1)!.ID));
          if (damaged.length === 0) return;
          await forgetDamaged(world.backups, { access, damaged, given: damaged }, signal);
          it.remember();
          assert.equal((await it.inspect({ read: "nothing" })).Damage, undefined);
        });
      }
    }
  }));

test("a plan names the newest whole backup, and a repair keeps backups for the next one to mend", () =>
  withBackups(async (world) => {
    const { access, made, ...it } = await shop(world);
    await it.fill(3);
    const [first, second, third] = it.photos();
    // Only the pack's own list of contents is lost.
    harm("cut", first!, sizeOf(first!) - 1);
    harm("removed", second!);
    await assert.rejects(it.plan(made[2]!.part), {
      kind: "invalid",
      message: new RegExp(`backup ${made[2]!.ID}, and the newest whole one is ${made[0]!.ID} of `),
    });
    await it.restores(made[0]!);
    // The missing pack must not hide the changed one.
    harm("changed", third!);
    const flaws = (await it.inspect({ read: "all" })).Damage?.Files.map(({ Flaw }) => Flaw);
    assert.deepEqual(flaws, ["changed", "cut", "missing"]);
    const damaged = (await it.repair()).Damage!.Snapshots;
    await forgetDamaged(world.backups, { access, damaged, given: [] }, signal);
    await it.save();
    await it.restores(made[2]!);
  }));

test("a restore that meets a changed byte names the newest backup without that data", () =>
  withBackups(async (world) => {
    const { made, ...it } = await shop(world);
    await it.fill(3);
    harm("changed", it.photos()[1]!);
    await assert.rejects(it.restores(made[2]!), {
      kind: "invalid",
      message: new RegExp(`backup ${made[2]!.ID}, and the newest whole one is ${made[0]!.ID} of `),
    });
  }));

test("the subsets of a round read every pack, and a changed pack stays known until it is sound", () =>
  withBackups(async (world) => {
    const { made, ...it } = await shop(world);
    await it.fill(1);
    const [photo] = it.photos();
    harm("changed", photo!);
    await assert.rejects(it.restores(made[0]!), {
      kind: "invalid",
      message: /there is no whole one/,
    });
    const round = [];
    for (let n = 0; n < 3; n++) round.push(await it.inspect({ dailyBytes: 15_000 }));
    assert.deepEqual(round.map(({ ReadAt }) => ReadAt), [
      undefined,
      undefined,
      round[0]!.CheckedAt,
    ]);
    assert.deepEqual((await it.inspect({ read: "nothing" })).Damage?.Affected, [
      { Of: "stack", Name: "shop", Count: 1, Backups: [made[0]!.ID] },
    ]);
    // A repair can ask a person to delete the file.
    Deno.renameSync(photo!, `${world.folder}/pack`);
    assert.equal((await it.inspect({ read: "nothing" })).Damage?.Files[0]?.Flaw, "missing");
    Deno.renameSync(`${world.folder}/pack`, photo!);
    it.remember(round[2]);
    harm("changed", photo!);
    assert.equal((await it.inspect({ read: "all" })).Damage, undefined);
  }));

test("a repair removes a lock that cannot be read", () =>
  withBackups(async (world) => {
    const { url, ...it } = await shop(world);
    await Deno.mkdir(`${url}/locks`, { recursive: true });
    await Deno.writeFile(`${url}/locks/${"a".repeat(64)}`, bytesOf("lock", 100));
    assert.deepEqual((await it.inspect()).Damage?.Files.map(({ Kind }) => Kind), ["lock"]);
    assert.equal((await it.repair()).Damage, undefined);
  }));

/** Copies a repository to a server. */
async function upload(folder: string, serverUrl: string): Promise<void> {
  for (const path of filesIn(folder)) {
    const target = serverUrl.slice("rest:".length, -1) + path.slice(folder.length);
    await (await fetch(target, { method: "POST", body: Deno.readFileSync(path) })).text();
  }
}

for (const storage of ["folder", "server"]) {
  test(`an empty lock in a ${storage} is no damage, and old backups are still removed`, () =>
    withBackups(async (world) => {
      const server = serveBackups("ann", "word");
      try {
        const remote = { url: server.url, password: "nodes", env: {} };
        const { url, access, ...it } = await shop(world, storage === "server" ? remote : undefined);
        await Deno.writeTextFile(`${url}/locks/${"a".repeat(64)}`, "");
        await upload(url, server.url);
        await it.fill(2);
        assert.equal((await it.inspect()).Damage, undefined);
        const backup = { ...world.backup, access, stack: "shop" };
        const tidying = { keep: { Last: 1 }, prune: false };
        assert.equal((await world.backups.tidy(backup, tidying, signal)).length, 2);
      } finally {
        await server.close();
      }
    }));
}

test("a repair on an append-only server names the cause, and works once deleting is allowed", () =>
  withBackups(async (world) => {
    let isAppendOnly = false;
    const server = serveBackups("ann", "word", ({ method, url }) => {
      const isRefused = isAppendOnly && method === "DELETE" && !url.includes("/locks/");
      return isRefused ? new Response("", { status: 403 }) : undefined;
    });
    try {
      const { url, access, ...it } = await shop(world);
      await it.fill(1);
      harm("removed", it.photos()[0]!);
      await upload(url, server.url);
      isAppendOnly = true;
      const remote = { ...access, url: server.url };
      const request = { access: remote, at: "", read: "nothing", expected: [] } as const;
      const damage = (await inspectRepository(world.backups, request, signal)).Damage!;
      const repair = () =>
        repairRepository(world.backups, { access: remote, damage }, AbortSignal.timeout(30_000));
      await assert.rejects(repair(), {
        kind: "invalid",
        message: /refuses to delete files, as an append-only one does: allow deleting there/,
      });
      isAppendOnly = false;
      await repair();
      assert.deepEqual((await inspectRepository(world.backups, request, signal)).Damage?.Files, []);
    } finally {
      await server.close();
    }
  }));

/** Counts the runs of restic through an access that `count` returns. */
async function counter(folder: string) {
  const path = Deno.env.get("PATH");
  await Deno.mkdir(`${folder}/bin`);
  const script = `#!/bin/sh\necho >>${folder}/runs\nPATH='${path}' exec restic "$@"\n`;
  await Deno.writeTextFile(`${folder}/bin/restic`, script, { mode: 0o755 });
  return {
    env: { PATH: `${folder}/bin:${path}` },
    /** Fails if `work` runs restic as often as there are backups. */
    async few<T>(work: () => Promise<T>): Promise<T> {
      await Deno.writeTextFile(`${folder}/runs`, "");
      const result = await work();
      const runs = sizeOf(`${folder}/runs`);
      assert.ok(runs < NIGHTS, `${runs} runs of restic`);
      return result;
    },
  };
}
const NIGHTS = 60;

for (const how of ["removed", "cut"]) {
  for (const kind of ["photo", "trees"]) {
    test(`a ${how} pack of ${kind} that many backups need takes few runs of restic`, () =>
      withBackups(async (world) => {
        const { url, made, files, ...it } = await shop(world);
        await it.fill(1);
        const packs = [...files].filter((path) => path.includes("/data/"));
        const restic = world.backups.restic(it.access);
        await addBackups(restic, { url, stack: "shop", nights: NIGHTS });
        await discardTree(`${world.data}/0`);
        await Deno.writeTextFile(`${world.data}/other`, "other data");
        const whole = await it.save(false);
        // The packs of the first snapshot are sorted by size.
        harm(how, packs[kind === "photo" ? 1 : 0]!, 50);
        await discardTree(`${world.backups.folder}/cache`);
        const { env, few } = await counter(world.folder);
        const access = { ...it.access, env };

        const refusal = () =>
          checkRestorable(world.backups.restic(access), [made[0]!.part], signal)
            .catch((error: Error) => error.message);
        assert.match(String(await few(refusal)), new RegExp(`newest whole one is ${whole.ID}`));
        const check = await few(() => it.inspect({ access, read: "all" }));
        assert.equal(check.ReadAt, check.CheckedAt);
        const summary = ({ Damage }: RepositoryCheck) =>
          Damage?.Affected.map(({ Count, Whole }) => [Count, Whole?.ID]);
        assert.deepEqual(summary(check), [[NIGHTS + 1, whole.ID]]);
        await repairRepository(world.backups, { access, damage: check.Damage! }, signal);
        const after = await few(() => it.inspect({ access, read: "nothing", isAfterRepair: true }));
        assert.deepEqual(summary(after), [[NIGHTS + 1, whole.ID]]);
      }));
  }
}

test("a check writes nothing, not even a lock, and a server's passing error is no damage", () =>
  withBackups(async (world) => {
    const methods = new Set<string>();
    let failures = 0;
    const server = serveBackups("ann", "word", ({ method, url }) => {
      methods.add(method);
      return /\/data\/\w/.test(url) && failures-- > 0
        ? new Response("", { status: 503 })
        : undefined;
    });
    try {
      const { url, ...it } = await shop(world, { url: server.url, password: "nodes", env: {} });
      await upload(url, server.url);
      await it.fill(1);
      methods.clear();
      failures = 1;
      assert.equal((await it.inspect({ read: "all" })).Damage, undefined);
      assert.deepEqual([...methods].sort(), ["GET", "HEAD"]);
    } finally {
      await server.close();
    }
  }));
