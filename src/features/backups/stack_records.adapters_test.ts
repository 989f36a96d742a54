import assert from "node:assert/strict";
import { withBackups } from "@/tests/support/backup_node.ts";
import { needing } from "@/tests/support/needs.ts";

const { test } = needing("restic");
const signal = new AbortController().signal;

test("a stack's snapshots count only with their record, and go as wholes", () =>
  withBackups(async ({ backups, backup: single, data }) => {
    const backup = { ...single, stack: "shop", node: "h1" };
    const { access } = backup;
    await Deno.writeTextFile(`${data}/word`, "one");
    const save = async () =>
      (await backups.save(backup, "freeze", "", signal)).snapshot.slice(0, 8);
    const record = (parts: string[], text = "{}") =>
      backups.records.write(backup, { offset: 0, text, last: { parts, version: 7 } }, signal);
    const [old, kept] = [await save(), await save(), await save()];
    assert.deepEqual(await backups.snapshots(access, undefined, signal), []);
    await record([old!]);
    const id = (await record([kept!], "ä".repeat(700_000))).slice(0, 8);
    await record([kept!, "00000000"]);
    await backups.tidy(backup, { keep: { Last: 1 }, prune: false }, signal);
    const [whole, ...others] = await backups.stacks(access, signal);
    assert.deepEqual([whole?.ID, whole?.Version, whole?.Names, others], [id, 7, ["db_data"], []]);
    const [listed] = await backups.snapshots(access, "db_data", signal);
    assert.deepEqual([listed?.ID, listed?.Moment], [kept, id]);
    const rest = await backups.records.read(access, id, 699_998, signal);
    assert.deepEqual(rest, { Text: "ää", IsLast: true });
    // Left are the kept part, its record, and the record that lacks a part.
    assert.equal([...Deno.readDirSync(`${access.url}/snapshots`)].length, 3);
  }));
