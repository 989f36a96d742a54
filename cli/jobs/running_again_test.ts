import assert from "node:assert/strict";
import { DEPENDS_LABEL } from "../../src/model/dependencies.ts";
import { runCli } from "../main.ts";
import { FakeAgent } from "../testing/fake_agent.ts";
import { FakeEnvironment, NOW } from "../testing/fake_environment.ts";

const Time = "2026-01-01T00:00:00Z";
const Mode = { Replicated: { Replicas: 1 } };
const SERVICES = [
  { ID: "db", Spec: { Name: "db", Mode } },
  { ID: "web", Spec: { Name: "web", Mode, Labels: { [DEPENDS_LABEL]: "db=service_healthy" } } },
  { ID: "other", Spec: { Name: "other", Mode } },
];
const DONE = { ID: "job", Names: ["rows"] };
/** Fits each route that plans, starts or shows a job. */
const JOB = {
  ...{ ID: "job", At: Time, Moves: [DONE], Lines: [], Warnings: [], Problems: [] },
  ...{ LastMove: DONE, LastRestore: DONE, LastBackup: DONE, Names: ["rows"] },
  Restores: [{ NodeID: "n", Node: "h2", Parts: [{ Name: "rows", Time, Slots: [] }], Warnings: [] }],
};
const COMMANDS = [
  "stack move shop h2",
  "volume move rows h2",
  "volume restore -y rows",
  "volume use-copy -y rows",
  "volume backup rows",
  "stack backup shop",
];

const running = (Message = "started") => ({ Status: { State: "running", Message } });
const [WELL, STARTS, SICK, CRASHES] = ["started", "health: starting", "unhealthy", "restarting"]
  .map(running) as [object, object, object, object];
const LACKS_DATA = {
  Status: { State: "pending", Err: "waits for volume wal" },
  Wait: { Kind: "data-missing" },
};

type States = Readonly<Record<string, object>>;

/** `after` gives the tasks' states by the seconds since the work has ended. */
async function run(
  line: string,
  before: States,
  after: (seconds: number, env: FakeEnvironment) => States,
  more: object = {},
) {
  let asked = 0;
  const seconds = () => (env.now() - NOW) / 1000;
  const tasks = (states: States, age: string) =>
    Object.entries(states).map(([ServiceID, state]) => ({
      ...{ ID: `${age}-${ServiceID}`, ServiceID, Slot: 1, DesiredState: "running", ...state },
      Spec: {
        ContainerSpec: { Mounts: ServiceID === "db" ? [{ Type: "volume", Source: "rows" }] : [] },
      },
    }));
  await using agent = new FakeAgent(({ path, method }) => {
    if (path.endsWith("/tasks")) {
      return asked++ === 0 ? tasks(before, "old") : tasks(after(seconds(), env), "new");
    }
    if (path.endsWith("/services")) return SERVICES;
    if (/\/(nodes|jobs)$/.test(path)) return [];
    return method === "GET" ? { ...JOB, ID: "rows" } : { ...JOB, ...more };
  });
  const env: FakeEnvironment = new FakeEnvironment({
    variables: { HOME: "/home/ann", FLEET_HOST: agent.host },
  });
  const code = await runCli(line.split(" "), env);
  return { code, said: env.err.text, seconds: Math.floor(seconds()) };
}

Deno.test("work on data ends when its services and their dependents are healthy", async () => {
  for (const line of COMMANDS) {
    const { code, said, seconds } = await run(line, { db: WELL, web: WELL, other: WELL }, (s) => (
      { db: s < 90 ? STARTS : WELL, web: s < 99 ? CRASHES : WELL, other: CRASHES }
    ));
    assert.deepEqual([code, seconds], [0, 99], `${line}: ${said}`);
    assert.match(said, /Running again: db, web\n$/);
  }
});

Deno.test("a service that does not come up is named, and the exit code stays", async () => {
  const ended = { DesiredState: "shutdown", Status: { State: "failed", Err: "exit 1" } };
  for (
    const [db, wait, why] of [
      [ended, 0, "has ended, and its restart policy allows no other start: exit 1"],
      [LACKS_DATA, 5, "is not up yet: waits for volume wal"],
      [CRASHES, 60, "is not up yet: restarting"],
      [SICK, 60, "is unhealthy"],
      [STARTS, 600, "is not up yet: health: starting"],
    ] as const
  ) {
    assert.deepEqual(await run(COMMANDS[0]!, { db: WELL }, () => ({ db })), {
      ...{ code: 0, seconds: wait },
      said: `warning: the data has moved, but db ${why}; see fleet diagnose db\n`,
    });
  }
});

Deno.test("a project's move fails unless its services without data run on the new node", async () => {
  const move = (after: (seconds: number) => object) =>
    run(COMMANDS[0]!, { other: WELL }, (s) => ({ other: after(s) }), {
      Moves: [],
      Project: { NodeID: "n2", Followers: ["other"] },
    });
  assert.deepEqual(await move((s) => ({ ...WELL, NodeID: s < 9 ? "n1" : "n2" })), {
    ...{ code: 0, seconds: 9 },
    said: "Running again: other\n",
  });
  const left = await move(() => ({ ...WELL, NodeID: "n1" }));
  assert.match(left.said, /other runs on another node/);
  assert.deepEqual([left.code, (await move(() => ({ ...CRASHES, NodeID: "n2" }))).code], [1, 1]);
});

Deno.test("the wait asks for no more than there was before", async () => {
  const move = (states: States, line = COMMANDS[0]!) => run(line, states, () => states);
  const atOnce = { code: 0, said: "", seconds: 0 };
  assert.deepEqual(await move({}), atOnce);
  assert.deepEqual(await move({ db: CRASHES }), atOnce);
  assert.deepEqual(await move({ db: SICK, web: CRASHES }), {
    ...atOnce,
    said: "Running again: db\n",
  });
  assert.deepEqual(await move({ db: WELL }, "stack move -d shop h2"), atOnce);
  assert.deepEqual(await move({ db: { ...WELL, ID: "frozen" } }, "stack backup shop"), atOnce);
});

Deno.test("a service that has waited for the restored data is awaited", async () => {
  const { said } = await run(COMMANDS[2]!, { db: LACKS_DATA }, (s) => (
    { db: s < 2 ? LACKS_DATA : WELL }
  ));
  assert.match(said, /Running again: db\n$/);
});

Deno.test("Ctrl-C during the wait says that the data has moved", async () => {
  const { code, said } = await run(COMMANDS[0]!, { db: WELL }, (_, env) => {
    env.interrupt();
    return { db: STARTS };
  });
  assert.equal(code, 130);
  assert.match(said, /the data has moved, and its services start in the background/);
});
