/** Tests that backups in all earlier formats can still be read in full. */
import assert from "node:assert/strict";
import { openBackup } from "@/src/adapters/crypto/backup_file.ts";
import { FleetError } from "@/src/base/errors.ts";
import { backupFacts, readBackup } from "@/src/roles/node/backup.ts";
import { api } from "../cluster_api.ts";
import { FEATURES } from "@/src/wiring/features.ts";

/**
 * The passphrase of each backup, by format version. In format 1, the minimum length of a passphrase
 * was 8 characters.
 */
const PASSPHRASES = { 1: "8 chars." };

for (const [format, passphrase] of Object.entries(PASSPHRASES)) {
  Deno.test(`a backup of format ${format} can be opened completely`, async () => {
    const file = new URL(`../testdata/format_${format}.backup`, import.meta.url);
    const backup = readBackup(await openBackup(await Deno.readFile(file), passphrase), FEATURES);
    const { Nodes, Services, Secrets, Configs, Networks, ClusterID } = backupFacts(backup);
    assert.deepEqual(
      { Nodes, Services, Secrets, Configs, Networks, ClusterID },
      { Nodes: 1, Services: 4, Secrets: 1, Configs: 1, Networks: 5, ClusterID: "cluster1" },
    );
    const web = backup.tables.service.find(({ Spec }) => Spec.Name === "web");
    assert.deepEqual(web?.Spec.TaskTemplate?.ContainerSpec?.Env, ["A=b"]);
  });
}

Deno.test("a backup needs a passphrase of 8 characters", async () => {
  const made: string[] = [];
  const { app } = api({
    backend: {
      backup: (passphrase) => {
        made.push(passphrase);
        return Promise.resolve(new Uint8Array(1));
      },
      backupFacts: () => Promise.reject(new FleetError("unauthorized", "was tried")),
    },
  });
  const post = async (path: string, passphrase: string) => {
    const headers = { "fleet-passphrase": btoa(passphrase) };
    const response = await app(new Request(`http://fleet${path}`, { method: "POST", headers }));
    return `${response.status} ${await response.text()}`;
  };
  for (const short of ["", "7 chars"]) {
    assert.match(await post("/fleet/backup", short), /^400 .*at least 8 characters/);
  }
  assert.match(await post("/fleet/backup", "8 chars."), /^200/);
  assert.deepEqual(made, ["8 chars."]);
  assert.match(await post("/fleet/backup/inspect", "8 chars."), /^401 .*was tried/);
});

Deno.test("a backup that no majority confirms is marked as stale", async () => {
  for (const stale of [false, true]) {
    const { app } = api({
      backend: {
        read: () => Promise.resolve({ value: undefined as never, stale }),
        backup: () => Promise.resolve(new Uint8Array(1)),
      },
    });
    const headers = { "fleet-passphrase": btoa("8 chars.") };
    const response = await app(
      new Request("http://fleet/fleet/backup", { method: "POST", headers }),
    );
    assert.deepEqual([response.status, response.headers.has("fleet-stale")], [200, stale]);
  }
});
