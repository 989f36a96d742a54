import assert from "node:assert/strict";
import { ResticErrors } from "./restic_errors.ts";

/** The form of restic 0.18.1. */
const retry = (call: string) => `${call} returned error, retrying after 1.404s: dial tcp: refused`;

function after(elapsedMs: number, ...lines: string[]): ResticErrors {
  const errors = new ResticErrors();
  for (const line of lines) errors.add(line, elapsedMs);
  return errors;
}

Deno.test("only repeated or slow failures to open the repository stop restic", () => {
  const [open, save] = [retry("Stat(<config/>)"), retry("Save(<data/1a2b>)")];
  assert.equal(after(0, open).hopeless, undefined);
  assert.equal(after(0, open, open).hopeless, "dial tcp: refused");
  assert.equal(after(30_000, open).hopeless, "dial tcp: refused");
  assert.equal(after(30_000, save, save, save).hopeless, undefined);
});

Deno.test("restic's last message is plain text", () => {
  const last = '{"message_type":"exit_error","code":1,"message":"Fatal: no"}';
  assert.equal(after(0, retry("List(lock)"), last).text, "Fatal: no\n");
  assert.equal(after(0, "no", "runtime.goexit", "\t/go/asm_amd64.s:1594").text, "no\n");
});

Deno.test("only a failed write to the repository makes it full, and ends the retries", () => {
  const remote = after(
    0,
    "Save(<data/1a2b>) returned error, retrying after 1s: unexpected HTTP response (507): 507 Insufficient Storage",
  );
  assert.ok(remote.isFull && remote.hopeless);
  const sftp =
    'Save(<data/1a2b>) returned error, retrying after 1s: Write: sftp: "Failure" (SSH_FX_FAILURE)';
  assert.ok(after(0, sftp).isFull);
  // restic 0.12 writes under the final name, also in its cache.
  const id = "a".repeat(64);
  const old = (folder: string) => after(0, `write ${folder}/index/${id}: no space left on device`);
  assert.deepEqual([old("/usb").isFull, old(`/cache/${id}`).isFull], [true, false]);
  const local =
    "Fatal: unable to save snapshot: write /tmp/restic-temp-pack-1: no space left on device";
  assert.equal(after(0, local).isFull, false);
});
