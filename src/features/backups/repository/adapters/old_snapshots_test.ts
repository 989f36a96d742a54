/** The keep rules and the last good backup, on a repository in memory. */
import assert from "node:assert/strict";
import type { KeepRules } from "@/src/model/data/volume_backup.ts";
import { lossNote, unusual } from "../../records/model/losses.ts";
import type { Snapshot } from "../../records/model/snapshot.ts";
import type { Restic } from "./restic.ts";
import { Snapshots } from "./snapshots.ts";
import { BackupLists } from "./backup_lists.ts";
import { HAS, PARTIAL, RECORD } from "./tag_names.ts";
import { missingTags, originTags, tagsOf } from "./write_tags.ts";
import type { Content } from "@/src/features/volumes/content/content.model.ts";

const signal = new AbortController().signal;
const access = { url: "/repository", password: "", env: {} };
const born = (day: number) => ({ firstBirth: `day ${day}`, lastBirth: `day ${day}` });
const FULL: Content = { bytes: 40e6, files: 900, birth: "day 0", generation: "a", ...born(1) };
const EMPTY: Content = { bytes: 0, files: 0, birth: "day 0", generation: "a" };
const ACCIDENTS: Record<string, Content> = {
  "emptied": EMPTY,
  "mostly emptied": { ...FULL, files: 30 },
  "initialised again": { ...FULL, ...born(2) },
  "reset": { ...FULL, ...born(2), generation: "b", origin: "b" },
};

function repository(stack: string | undefined, keep: KeepRules) {
  let stored: { id: string; time: string; hostname: string; tags: string[] }[] = [];
  let [nowMs, count] = [Date.parse("2027-01-01T03:00:00Z"), 0];
  const restic = {
    clearLocks: () => Promise.resolve(),
    list: (args: string[], _: unknown, take: (snapshot: object) => void) =>
      stored.filter(({ tags }) => tags.some((tag) => args.includes(tag))).forEach(take),
    command: (args: string[]) =>
      Promise.resolve(stored = stored.filter(({ id }) => !args.includes(id))),
  };
  const snapshots = new Snapshots(restic as unknown as Restic, access);
  const lists = new BackupLists(restic as unknown as Restic, access);
  const add = (tags: string[]) => {
    const id = String(++count).padStart(8, "0");
    stored.push({ id, time: new Date(nowMs).toISOString(), hostname: "db", tags });
    return id;
  };
  const list = async (): Promise<Pick<Snapshot, "ID" | "Lost" | "LastGoodOf">[]> =>
    stack ? await lists.stacks(signal) : await lists.list(undefined, signal);
  return {
    list,
    ids: async () => [...new Set((await list()).map(({ ID }) => ID))],
    /** A scheduled backup comes a day after the last one, and one by hand an hour. */
    async save(
      contents: Record<string, Content | undefined>,
      isByHand = false,
      missing: string[] = [],
    ): Promise<string> {
      nowMs += (isByHand ? 1 : 24) * 3_600_000;
      const data = Object.entries(contents).map(([name, content]) => (
        { name, content, slots: ["app.1"], path: `/${name}`, parents: [] }
      ));
      const origin = { access, node: "h1", stack, isByHand, missing };
      const part = add(tagsOf(origin, data, false));
      const partial = missing.length > 0 ? [PARTIAL, ...missingTags(origin)] : [];
      const record = [RECORD, ...originTags(access, "h1", stack), HAS + part, ...partial];
      const id = stack ? add(record) : part;
      const tidying = { keep, prune: false };
      if (stack) await snapshots.tidyStack(stack, tidying, signal);
      else await snapshots.tidy({ data, node: "h1" }, tidying, signal);
      return id;
    },
  };
}

for (const [kind, stack] of [["volume", undefined], ["stack", "shop"]] as const) {
  for (const [accident, bad] of Object.entries(ACCIDENTS)) {
    Deno.test(`the last good backup of a ${kind} outlasts the rules: ${accident}`, async () => {
      const { save, list } = repository(stack, { Daily: 2 });
      await save({ db: FULL });
      const good = await save({ db: FULL });
      await save({ db: bad });
      for (let day = 0; day < 30; day++) await save({ db: bad });
      const all = await list();
      assert.equal(all.length, 4);
      assert.deepEqual([all[3]!.ID, lossNote(all[3]!)], [good, "last good of db"]);
      assert.deepEqual(unusual(all[0]!.Lost).map(({ Good }) => Good), [good]);
      await save({ db: { ...FULL, ...born(3), generation: "restored" } });
      assert.equal((await list())[0]!.Lost, undefined);
    });
  }

  Deno.test(`partial backups of a ${kind} displace no whole one`, async () => {
    const { save, list, ids } = repository(stack, { Daily: 2 });
    const whole = [];
    for (let day = 0; day < 2; day++) whole.unshift(await save({ db: FULL, log: FULL, key: FULL }));
    const lastOfKey = await save({ db: FULL, key: FULL }, false, ["log"]);
    const partial = [];
    for (let day = 0; day < 9; day++) {
      partial.unshift(await save({ db: FULL }, false, ["key", "log"]));
    }
    assert.deepEqual(await ids(), [...partial.slice(0, 2), lastOfKey, ...whole]);
    assert.equal(lossNote((await list())[0]!), "not whole: lacks key, log");
    for (let day = 0; day < 2; day++) await save({ db: FULL, log: FULL, key: FULL });
    assert.equal((await ids()).length, 2);
  });

  Deno.test(`an inbox keeps few backups of a ${kind}, and hides no other loss`, async () => {
    const { save, list, ids } = repository(stack, { Last: 1 });
    const good = await save({ db: FULL, inbox: EMPTY });
    for (let day = 0; day < 41; day++) await save({ db: EMPTY, inbox: day % 2 ? FULL : EMPTY });
    assert.ok((await ids()).includes(good));
    assert.ok((await ids()).length <= 8);
    const alarms = (await list()).flatMap(({ Lost }) => unusual(Lost)).map(({ Name }) => Name);
    assert.deepEqual([...new Set(alarms)], ["db"]);
  });

  Deno.test(`a ${kind}'s backup by hand displaces no backup of its day`, async () => {
    const { save, ids } = repository(stack, { Daily: 2 });
    const before = [await save({ db: FULL }), await save({ db: FULL }, true)];
    await save({ db: FULL }, true);
    await save({ db: FULL });
    assert.deepEqual((await ids()).slice(2).reverse(), before);
    for (let day = 0; day < 7; day++) await save({ db: FULL });
    assert.equal((await ids()).length, 2);
  });

  Deno.test(`a ${kind}'s backup without sizes in its tags stays if the next one is empty`, async () => {
    const { save, ids } = repository(stack, { Last: 1 });
    const good = await save({ db: undefined });
    for (let day = 0; day < 3; day++) await save({ db: EMPTY });
    assert.equal((await ids()).at(-1), good);
  });
}
