/**
 * Tests the backup repository's API: configuring the repository, reading its settings, and
 * rejecting invalid settings.
 */
import assert from "node:assert/strict";
import { answerConnection } from "@/src/base/http/answer.ts";
import { FleetError } from "@/src/base/errors.ts";
import { resultLines } from "@/src/base/http/result_lines.ts";
import type { ExchangeRequest } from "@/src/model/calls/exchange.ts";
import type { BackupRequest } from "../../support/backup_request.ts";
import { api } from "../cluster_api.ts";
import { decodeChanges, encodeChanges } from "../../support/codec.ts";
import { OWN_LEVELS } from "@/src/model/upgrade/format.ts";

const WORDS = { password: "the only password", key: "storage-key" };

/**
 * Creates a cluster with a fake backup storage. If `known` is given, the storage already has a
 * repository with that password.
 */
function world(
  known?: string,
  snapshots: readonly string[] = [],
  restics: readonly (string | undefined)[] = ["0.18.1"],
) {
  let password = known;
  let isOld: boolean | undefined;
  const open = ({ access, create, oldFormat = false }: BackupRequest) => {
    if (create) isOld = oldFormat;
    if (password === undefined && create) password = access.password;
    if (password === undefined) throw new FleetError("not-found", "there is no repository");
    if (password !== access.password) throw new FleetError("unauthorized", "wrong password");
    return true;
  };
  const exchange = ({ path, nodeId }: ExchangeRequest) => {
    const [what, query] = path.split("?");
    const request = JSON.parse(new URLSearchParams(query).get("request")!) as BackupRequest;
    const found = snapshots.map((ID) => ({ ID, Volume: "db", Time: "2026-01-01T03:00:00Z" }));
    const work = () =>
      Promise.resolve().then(() => {
        if (what === "backup-key") return open(request) && { id: "1".repeat(64), password };
        if (what !== "backup-restic") return what === "backup-open" ? open(request) : found;
        const version = restics[Number(nodeId?.slice(-1)) - 1];
        if (version === undefined) throw new FleetError("forbidden", "no answer");
        return version;
      });
    return Promise.resolve(answerConnection(resultLines(work)));
  };
  const { app, store } = api({ backend: { exchange } });
  const node = store.get("node", "node1")!;
  const changes = restics.map((_, i) => ({
    op: i === 0 ? "update" as const : "create" as const,
    table: "node" as const,
    object: {
      ...node,
      ID: `node${i + 1}`,
      Status: { ...node.Status, State: "ready" as const },
      Description: { Hostname: `h${i + 1}`, Levels: OWN_LEVELS, Volumes: {} },
    },
  }));
  store.apply(store.index + 1, decodeChanges(encodeChanges(changes)));
  const ask = async (method: string, path: string, body?: unknown) => {
    const response = await app(
      new Request(`http://fleet${path}`, {
        method,
        headers: { "content-type": "application/json" },
        ...(body === undefined ? {} : { body: JSON.stringify(body) }),
      }),
    );
    return `${response.status} ${await response.text()}`;
  };
  return { ask, password: () => password, isOld: () => isOld };
}

Deno.test("a new repository's password is shown once, and keys of the storage never", async () => {
  const { ask, password } = world();
  const URL = "rest:https://ann:hidden@nas/";
  const Env = { AWS_SECRET_ACCESS_KEY: WORDS.key };
  const made = await ask("POST", "/fleet/repository", { URL, Env });
  assert.match(made, /^200 .*"Created":true/);
  assert.ok(password()!.length >= 30 && made.includes(password()!));
  const shown = await ask("GET", "/fleet/repository") + await ask("GET", "/swarm") +
    await ask("GET", "/info");
  assert.match(
    shown,
    /"URL":"rest:https:\/\/ann:\*\*\*@nas\/","Variables":\["AWS_SECRET_ACCESS_KEY"\]/,
  );
  for (const word of [password()!, WORDS.key, "hidden"]) assert.ok(!shown.includes(word), word);
});

Deno.test("an existing repository needs its password", async () => {
  const { ask } = world(WORDS.password);
  const set = (Password?: string) =>
    ask("POST", "/fleet/repository", { URL: "/nas", ...(Password ? { Password } : {}) });
  assert.match(await set(), /^409 .*there is a repository at \/nas already: give its password/);
  assert.match(await set("another one"), /^401 .*wrong password/);
  assert.match(await ask("GET", "/fleet/repository"), /^200 {"Volumes":\[\]}/);
  assert.match(await set(WORDS.password), /^200 {"Created":false,"Problems":\[\]}/);
});

Deno.test("refusals name the object and the fix", async () => {
  const { ask } = world();
  const post = (path: string, body: unknown = {}) => ask("POST", `/fleet/${path}`, body);
  assert.match(await post("volumes/db/restore"), /^404 .*no backup repository: fleet volume repo/);
  assert.match(
    await post("repository", { URL: "/nas", Password: "short" }),
    /^400 .*12 characters/,
  );
  assert.match(await post("repository", { URL: "nas" }), /^400 .*write \/FOLDER/);
  await post("repository", { URL: "/nas" });
  assert.match(
    await post("volumes/db/restore"),
    /^404 .*the repository has no backup of volume db/,
  );
  assert.match(await post("volumes/db/backup"), /^404 .*no node has data of volume db/);
});

Deno.test("the beginning of a snapshot's id is enough only if no other snapshot has it", async () => {
  const { ask } = world(undefined, ["4f2a91c0", "4f77ab12"]);
  await ask("POST", "/fleet/repository", { URL: "/nas" });
  const restore = (Snapshot: string) => ask("POST", "/fleet/volumes/db/restore", { Snapshot });
  assert.match(await restore("4f"), /^400 .*several snapshots begin with 4f/);
  assert.match(await restore("4f7"), /^201 .*"ID":"4f77ab12"/);
});

Deno.test("a new repository has a format that the restic of every node opens", async () => {
  const set = async (...restics: (string | undefined)[]) => {
    const { ask, isOld } = world(undefined, [], restics);
    const answer = await ask("POST", "/fleet/repository", { URL: "/nas" });
    return [isOld(), ...JSON.parse(answer.slice(4)).Problems];
  };
  assert.deepEqual(await set("0.14.0", "0.19.0", undefined), [false]);
  assert.deepEqual(await set("0.18.1", "0.12.1"), [
    true,
    "the repository does not compress data, because h2 has restic 0.12.1 and could not open it otherwise",
  ]);
  assert.match((await set("0.18.1", "0.11.0"))[1], /^h2: restic 0.11.0 .*older than 0.12.*0.14/);
});
