/** How often `fleet up` parses a project and asks the manager, and who checks the stored form. */
import assert from "node:assert/strict";
import { Parser } from "yaml";
import { CliCluster } from "@/tests/support/cli_cluster.ts";
import { composeCluster } from "@/tests/support/compose_cluster.ts";
import type { SeenRequest } from "../testing/fake_agent.ts";

/** Only a full parse of the project reads this file. */
const OVERRIDE = "services: {web: {environment: {COUNTED: '${V}'}}}";
const PLAIN = {
  "compose.yaml": "services: {web: {image: x, configs: [app]}}\nconfigs: {app: {file: app.conf}}",
  "compose.override.yaml": OVERRIDE,
  "/work/app.conf": "a=1",
  "/work/.env": "V=1\n",
};
/** The cluster does not keep a variable that only a secret has, so the secret's label would differ. */
const OTHER_MEANING = {
  "compose.yaml": `services: {web: {image: x, secrets: [key]}}
secrets: {key: {file: key.txt, labels: {owner: "\${OWNER}"}}}`,
  "compose.override.yaml": OVERRIDE,
  "/work/key.txt": "word",
  "/work/.env": "V=1\nOWNER=ann\n",
};

/** Calls `parsed` at each parse of {@link OVERRIDE}, until the result is disposed. */
function watchParses(parsed: () => void): Disposable {
  const { parse } = Parser.prototype;
  Parser.prototype.parse = function (this: Parser, text: string, incomplete?: boolean) {
    if (text === OVERRIDE) parsed();
    return parse.call(this, text, incomplete);
  };
  return { [Symbol.dispose]: () => void (Parser.prototype.parse = parse) };
}

/** Runs `fleet up -d`, and lists its parses and requests, except those that follow the deployment. */
async function up(files: Record<string, string>, { times = 1 } = {}) {
  let steps: string[] = [];
  const answer = ({ method, path }: SeenRequest): undefined => void steps.push(`${method} ${path}`);
  await using cluster = new CliCluster({ answer });
  using _watch = watchParses(() => steps.push("parse"));
  let err = "";
  for (let time = 0; time < times; time++) {
    steps = [];
    const result = await cluster.fleet("up -d --quiet", { files });
    assert.equal(result.code, 0, result.err);
    err = result.err;
  }
  const { File, Project, Overrides, Folder, Warnings } = cluster.api.store.get(
    "version",
    "work.1",
  )!;
  return {
    steps: steps.filter((step) => !step.includes("/deployments/")),
    stored: { File, Project, Overrides, Folder, Warnings },
    secret: cluster.api.store.byName("secret", "work_key")?.Spec,
    err,
  };
}

const TARGET = "GET /fleet/stacks/work/target";
const DEPLOY = "POST /fleet/stacks/work/deploy";
const deployments = (steps: string[]): number => steps.filter((step) => step === DEPLOY).length;

Deno.test("up parses once on each side, and makes one request before it deploys", async () => {
  const { steps, stored } = await up(PLAIN, { times: 2 });
  assert.deepEqual(steps, ["parse", TARGET, DEPLOY, "parse"]);
  assert.deepEqual(stored.Overrides, ["compose.override.yaml"]);
});

Deno.test("run parses once on the client, also with dependencies and flags", async () => {
  const files = {
    ...PLAIN,
    "compose.yaml": "services: {web: {image: x, depends_on: [db]}, db: {image: x}}",
  };
  const steps: string[] = [];
  await using cluster = composeCluster({
    answer: ({ method, path }) => void steps.push(`${method} ${path}`),
  });
  await cluster.fleet("compose up -d", { files });
  using _watch = watchParses(() => steps.push("parse"));
  for (const flags of ["--no-deps", "-e V -v ./a:/a:ro", "--remove-orphans"]) {
    steps.length = 0;
    await cluster.fleet(`compose run -d ${flags} web`, { files });
    assert.ok(steps.includes(DEPLOY), flags);
    const onClient = steps.slice(0, steps.indexOf(DEPLOY));
    assert.equal(onClient.filter((step) => step === "parse").length, 1, flags);
  }
});

Deno.test("the first up also looks for the networks of Compose", async () => {
  const { steps } = await up(PLAIN);
  const before = steps.slice(0, steps.indexOf(DEPLOY)).sort();
  assert.deepEqual(before, [TARGET, "GET /networks", "parse"]);
});

Deno.test("files that mean something else to the manager are deployed as one merged text", async () => {
  const { steps, stored, secret, err } = await up(OTHER_MEANING);
  assert.equal(secret?.Labels?.["owner"], "ann");
  assert.equal(stored.Project, undefined);
  assert.match(err, /The cluster keeps the merged file/);
  assert.equal(deployments(steps), deployments((await up(PLAIN)).steps) + 1);
  const betweenRequests = steps.slice(steps.indexOf(DEPLOY), steps.indexOf(DEPLOY) + 3);
  assert.deepEqual(betweenRequests, [DEPLOY, "parse", DEPLOY], "only the manager parses again");
});
