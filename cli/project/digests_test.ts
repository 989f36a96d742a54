/** `fleet up` sends digests in place of the large files that the cluster has. */
import assert from "node:assert/strict";
import { digestOf } from "@/src/base/digest.ts";
import { pack } from "@/src/model/project_files/packed_files.ts";
import { CliCluster } from "@/tests/support/cli_cluster.ts";
import { runCli } from "../main.ts";
import { FakeEnvironment } from "../testing/fake_environment.ts";

const LARGE = 100_000;
const COMPOSE = `services: {web: {image: x, secrets: [key], volumes: ["./site:/site:ro"]}}
secrets: {key: {file: key.txt}}`;

function packedSite(letter: string): string {
  const entry = { mode: 0o755, uid: 0, gid: 0 };
  return pack([
    { ...entry, path: "", kind: "folder", bytes: new Uint8Array() },
    { ...entry, path: "page", kind: "file", bytes: new TextEncoder().encode(letter.repeat(LARGE)) },
  ]).toBase64();
}

/** Deploys a secret and a folder that repeat these letters. Tells how many each request has. */
async function up(cluster: CliCluster, key: string, site: string) {
  const files = { "compose.yaml": COMPOSE, "/work/key.txt": key.repeat(LARGE) };
  const env = Object.assign(new FakeEnvironment({ files }), {
    examinePath: () => Promise.resolve({ state: "filled" as const, packed: packedSite(site) }),
  });
  const earlier = cluster.agent.requests.length;
  assert.equal(await runCli(["-H", cluster.agent.host, "up", "-d"], env), 0, env.err.text);
  const requests = cluster.agent.requests.slice(earlier).filter(({ method }) => method === "POST");
  const filesSent = requests.map(({ body }) => Math.floor(JSON.stringify(body).length / LARGE));
  return { filesSent, out: env.out.text };
}

const secretOf = (cluster: CliCluster): string =>
  atob(cluster.api.store.byName("secret", "work_key")!.Spec.Data!);

Deno.test("an unchanged project is deployed without its large files", async () => {
  await using cluster = new CliCluster();
  assert.equal((await up(cluster, "a", "a")).filesSent[0], 2);
  const { filesSent, out } = await up(cluster, "a", "a");
  assert.deepEqual(filesSent, [0]);
  assert.match(out, /is unchanged/);
  assert.equal(secretOf(cluster), "a".repeat(LARGE));
});

Deno.test("only a changed file is sent, in a second request", async () => {
  await using cluster = new CliCluster();
  await up(cluster, "a", "a");
  assert.deepEqual((await up(cluster, "b", "a")).filesSent, [0, 1]);
  assert.equal(secretOf(cluster), "b".repeat(LARGE));
  assert.deepEqual((await up(cluster, "b", "c")).filesSent, [0, 1]);
  const stored = [...cluster.api.store.all("secret")].map(({ Spec }) => Spec.Data);
  assert.ok(stored.includes(packedSite("c")));
});

Deno.test("a digest neither gets nor confirms another stack's secret", async () => {
  await using cluster = new CliCluster();
  await up(cluster, "a", "a");
  const File =
    "services: {web: {image: x, secrets: [key]}}\nsecrets: {key: {file: k, name: work_key}}";
  const Digests = { "secret work_key": await digestOf(btoa("a".repeat(LARGE))) };
  const body = JSON.stringify({ File, Folder: { Path: "/other", Home: "/" }, Digests });
  const answer = await cluster.app(
    new Request("http://fleet/fleet/stacks/other/deploy", {
      method: "POST",
      body,
      headers: { "content-type": "application/json" },
    }),
  );
  assert.deepEqual((await answer.json()).Lacks, ["secret work_key"]);
});
