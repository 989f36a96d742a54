/** The verbs must not slow down more than the app grows. */
import assert from "node:assert/strict";
import { composeCluster, logAnswer } from "@/tests/support/compose_cluster.ts";
import type { SeenRequest } from "../testing/fake_agent.ts";
import { until } from "@/tests/support/until.ts";

const KEYS = ["a", "b", "c", "d"];
const services = Object.fromEntries(KEYS.map((key) => [key, { image: `image-${key}` }]));
const files = { "compose.yaml": JSON.stringify({ services }) };

async function deployed(answer: (request: SeenRequest) => unknown) {
  const cluster = composeCluster({ answer });
  const fleet = (line: string) => cluster.fleet(line, { files });
  await fleet("compose up -d");
  return { fleet, [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose]() };
}

const TOGETHER: readonly (readonly [string, RegExp])[] = [
  ["pull", /\/pull$/],
  ["top", /\/top$/],
  ["images", /^\/containers\/work_.*\/json$/],
  ["pause", /\/pause$/],
  ["unpause", /\/unpause$/],
  ["kill -s USR1", /\/kill$/],
];

for (const [line, slowPath] of TOGETHER) {
  Deno.test(`compose ${line} asks for all services before it has the first answer`, async () => {
    let isDeployed = false;
    let waiting = 0;
    const body = { Titles: [], Processes: [], State: { Paused: true } };
    const answerLast = async () => {
      waiting++;
      await until("the other requests", () => waiting >= KEYS.length, 5_000);
      return body;
    };
    await using app = await deployed(({ path }) => {
      if (isDeployed && slowPath.test(path)) return answerLast();
      return isDeployed && path.startsWith("/containers/work_") ? body : undefined;
    });
    isDeployed = true;
    const { code, err } = await app.fleet(`compose ${line}`);
    assert.equal(code, 0, err);
    assert.equal(waiting, KEYS.length);
  });
}

for (const line of ["logs", "diagnose"]) {
  Deno.test(`${line} does not list all services again for each service`, async () => {
    let lists = 0;
    await using app = await deployed(({ path }) => {
      if (path === "/services") lists++;
      return path.endsWith("/logs") ? logAnswer([]) : undefined;
    });
    lists = 0;
    const { code, err } = await app.fleet(`${line} work`);
    assert.equal(code, 0, err);
    assert.equal(lists, 2);
  });
}
