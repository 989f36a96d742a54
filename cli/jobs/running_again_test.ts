import assert from "node:assert/strict";
import { DEPENDS_LABEL } from "@/src/model/services/dependencies.ts";
import { RUNS_ON_OLDER_FILES } from "@/src/model/project_files/leaving_files.ts";
import { runCli } from "../main.ts";
import { FakeAgent } from "../testing/fake_agent.ts";
import { FakeEnvironment } from "../testing/fake_environment.ts";
import type { OperationRequest } from "@/src/features/stacks/operations/operation.model.ts";

const Time = "2026-01-01T00:00:00Z";
const Mode = { Replicated: { Replicas: 1 } };
const SERVICES = [
  { ID: "db", Spec: { Name: "db", Mode, TaskTemplate: { ContainerSpec: { Secrets: [{}] } } } },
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
const [WELL, SICK, CRASHES] = ["started", "unhealthy", "restarting"]
  .map(running) as [object, object, object];
const LACKS_DATA = {
  Status: { State: "pending", Err: "waits for volume wal" },
  Wait: { Kind: "data-missing" },
};

type States = Readonly<Record<string, object>>;

/** The leader answers that the services with `reasons` have failed, and that all others run. */
async function run(
  line: string,
  before: States,
  reasons: Record<string, string> | "left" = {},
  more: object = {},
) {
  let [looks, asked] = [0, [] as OperationRequest["Services"]];
  const tasks = (age: string) =>
    Object.entries(before).map(([ServiceID, state]) => ({
      ...{ ID: `${age}-${ServiceID}`, ServiceID, Slot: 1, DesiredState: "running", ...state },
      NodeID: age,
      Spec: {
        ContainerSpec: { Mounts: ServiceID === "db" ? [{ Type: "volume", Source: "rows" }] : [] },
      },
    }));
  await using agent = new FakeAgent(({ path, method, body }) => {
    if (path.startsWith("/fleet/operations")) {
      if (method === "GET") env.interrupt();
      else asked = (body as OperationRequest).Services;
      const Services = reasons === "left" ? [] : asked.map(({ ID }) => (
        { ID, Name: ID, State: reasons[ID] ? "failed" : "done", Reason: reasons[ID] }
      ));
      return {
        Version: {},
        Result: reasons === "left" ? "running" : "done",
        Services,
        Warnings: [],
      };
    }
    if (path.endsWith("/tasks")) return tasks(looks++ === 0 ? "old" : "new");
    if (path === "/fleet/problems") return { Problems: [], ...more };
    if (path.endsWith("/services")) return SERVICES;
    if (/\/(nodes|jobs)$/.test(path)) return [];
    return method === "GET" ? { ...JOB, ...more, ID: "rows" } : { ...JOB, ...more };
  });
  const env: FakeEnvironment = new FakeEnvironment({
    variables: { HOME: "/home/ann", FLEET_HOST: agent.host },
  });
  const code = await runCli(line.split(" "), env);
  return { code, said: env.err.text, asked: asked.map((one) => Object.values(one).join(" ")) };
}

Deno.test("work on data ends when its services and their dependents are stable", async () => {
  for (const line of COMMANDS) {
    const { code, said, asked } = await run(line, { db: WELL, web: WELL, other: WELL });
    assert.deepEqual([code, asked], [0, ["db stable", "web stable"]], `${line}: ${said}`);
    assert.match(said, /Running again: db, web\n$/);
  }
});

Deno.test("a move's pause lasts until the last service of its app runs again", async () => {
  // The tasks stopped at 00:00:00, and the data was in place 3.7 s later.
  const LastMove = { ...DONE, At: "2026-01-01T00:00:03.700Z", PauseMs: 3_700 };
  const runsAfter = (seconds: string) => ({ ...WELL, UpdatedAt: `2026-01-01T00:00:${seconds}Z` });
  const tasks = { db: runsAfter("09.000"), web: runsAfter("14.500"), other: runsAfter("20.000") };
  for (const line of ["stack move shop h2", "volume move rows h2"]) {
    const { said } = await run(line, tasks, {}, { LastMove });
    assert.match(said, /^Paused for 14.5 s, until the last service ran again$/m, line);
    const failed = await run(line, tasks, { web: "web keeps ending" }, { LastMove });
    assert.doesNotMatch(failed.said, /Paused/);
  }
});

Deno.test("a service that does not come up is named, and fails the command", async () => {
  for (const line of ["stack move shop h2", "volume move rows h2", "volume use-copy -y rows"]) {
    const { code, said } = await run(line, { db: WELL }, { db: "db keeps ending" });
    assert.equal(code, 1, line);
    assert.match(said, /^warning: the (data has moved|copy is in place), but db keeps ending\n$/);
  }
});

Deno.test("a move ends with 3 if a service has arrived with older files", async () => {
  const problem = { Title: RUNS_ON_OLDER_FILES, Sentence: "it runs on an older /c", WayOut: "up" };
  const move = (Subject: string) =>
    run("volume move rows h2", { db: WELL }, {}, { Problems: [{ ...problem, Subject }] });
  const { code, said } = await move("db");
  assert.equal(code, 3);
  assert.match(said, /the data has moved, but not all files of db: it runs on an older \/c; up/);
  assert.equal((await move("other")).code, 0);
});

Deno.test("a project's move fails unless its services without data run on the new node", async () => {
  const move = (reasons = {}) =>
    run(COMMANDS[0]!, { other: WELL }, reasons, {
      Moves: [],
      Project: { NodeID: "n2", Followers: ["other"] },
    });
  assert.deepEqual(await move(), {
    code: 0,
    said: "Running again: other\n",
    asked: ["other stable n2"],
  });
  assert.equal((await move({ other: "other runs on another node" })).code, 1);
});

Deno.test("the wait asks for no more than there was before", async () => {
  const asked = async (states: States, line = COMMANDS[0]!) => (await run(line, states)).asked;
  assert.deepEqual(await asked({}), []);
  assert.deepEqual(await asked({ db: CRASHES }), []);
  assert.deepEqual(await asked({ db: SICK, web: CRASHES }), ["db started"]);
  assert.deepEqual(await asked({ db: WELL }, "stack move -d shop h2"), []);
  assert.deepEqual(await asked({ db: { ...WELL, ID: "frozen" } }, "stack backup shop"), []);
  assert.deepEqual(await asked({ db: LACKS_DATA }, COMMANDS[2]!), ["db stable"]);
});

Deno.test("Ctrl-C during the wait says that the data has moved", async () => {
  const { code, said } = await run(COMMANDS[0]!, { db: WELL }, "left");
  assert.equal(code, 130);
  assert.match(said, /start continues in the background.*the data has moved/s);
});
