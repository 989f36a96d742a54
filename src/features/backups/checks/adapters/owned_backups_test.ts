import assert from "node:assert/strict";
import { HAS, PART, RECORD, STACK } from "../../repository/adapters/tag_names.ts";
import { ownedBackups } from "./owned_backups.ts";

Deno.test("a stack's backup has the time of its data, as in the list of backups", () => {
  const [saved, recorded] = ["2027-01-01T03:00:00Z", "2027-01-01T03:20:00Z"];
  const part = { id: "1".repeat(64), time: saved, hostname: "shop@h1", tags: [PART] };
  const tags = [RECORD, `${STACK}shop`, `${HAS}11111111`];
  const record = { id: "2".repeat(64), time: recorded, hostname: "shop@", tags };
  assert.deepEqual(ownedBackups([part, record]).map(({ Time }) => Time), [saved]);
  assert.deepEqual(ownedBackups([record]).map(({ Time }) => Time), [recorded]);
});
