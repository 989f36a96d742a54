import assert from "node:assert/strict";
import {
  countsOf,
  type DataFacts,
  type NamedSurvey,
  objectionToContent,
  type Server,
} from "./data_verdict.ts";
import { objectionToStart } from "./start_verdict.ts";

const survey = (more: Partial<NamedSurvey> = {}): NamedSurvey => ({
  name: "proof_db",
  original: "shop_db",
  isFile: false,
  hasContent: true,
  servers: [],
  sqliteFiles: [],
  dumps: [],
  ...more,
});
const postgresIn = (...paths: string[]) =>
  survey({ servers: paths.map((path) => ({ kind: "PostgreSQL", path })) });
const sqlite = (state: "filled" | "empty", path = "app.db") =>
  survey({ sqliteFiles: [{ path, state }] });
const server = (state: Server["state"] = "filled"): Server[] => [
  { kind: "PostgreSQL", state, service: "db", mounts: ["proof_db"] },
];
const DUMP = survey({ name: "/dumps", dumps: [{ path: "shop.sql", isEmpty: false }] });

function verdictOn(facts: Partial<DataFacts> & Pick<DataFacts, "restored">): string {
  const objection = objectionToContent({
    started: facts.restored,
    servers: [],
    checked: [],
    ...facts,
  });
  return objection ? `${objection.Outcome}: ${objection.Reason}` : "proven";
}

Deno.test("a server that makes a new database fails, even if the app has filled it since", () => {
  const started = [postgresIn("17", "18")];
  assert.equal(verdictOn({ restored: started, servers: server() }), "proven");
  for (const restored of [[survey()], [postgresIn("17")], []]) {
    assert.match(verdictOn({ restored, started, servers: server() }), /^failed: .* new, empty/);
  }
});

Deno.test("a backup with only a dump is no alarm, and a check of that service proves it", () => {
  const facts = { restored: [DUMP], servers: server("empty") };
  assert.match(verdictOn(facts), /^unprovable: the backup has only a dump/);
  assert.match(verdictOn({ ...facts, checked: ["web"] }), /^unprovable/);
  assert.equal(verdictOn({ ...facts, checked: ["db"] }), "proven");
});

Deno.test("data without content fails, unless the owner's check accepts it", () => {
  const cases = [
    { restored: [survey({ hasContent: false })], started: [survey()] },
    { restored: [sqlite("empty")] },
    { restored: [postgresIn(".")], servers: server("empty") },
  ];
  for (const facts of cases) {
    assert.match(verdictOn(facts), /^failed: .*(were empty|has no rows)/);
    assert.equal(verdictOn({ ...facts, checked: ["db"] }), "proven");
  }
});

Deno.test("an app that writes nothing into its empty volumes raises no alarm", () => {
  const restored = [survey({ hasContent: false })];
  assert.equal(verdictOn({ restored }), "unprovable: all its volumes and folders are empty");
});

Deno.test("a new SQLite file fails only if the backup has no other database with rows", () => {
  const started = [sqlite("filled", "new.db")];
  assert.match(
    verdictOn({ restored: [survey()], started }),
    /^failed: .* new new.db in volume shop_db/,
  );
  assert.equal(verdictOn({ restored: [sqlite("filled")], started }), "proven");
});

Deno.test("a database that no service opens is not proven", () => {
  assert.match(verdictOn({ restored: [postgresIn("old")] }), /^unprovable: no service opens/);
});

function outcomeOf(log: string[], hasStartedBefore = false, why = "exit code 1") {
  const failures = [{ service: "web", why, log, refusedNames: [] }];
  return objectionToStart({ failures, services: ["web", "db"], hasStartedBefore }).Outcome;
}

Deno.test("only a way out that the seal has closed excuses a failed start", () => {
  const outside = "Error: getaddrinfo EAI_AGAIN api.telegram.org";
  assert.equal(outcomeOf([outside, "exiting"]), "unprovable");
  assert.equal(outcomeOf([outside], true), "failed");
  assert.equal(outcomeOf(['could not translate host name "db" to address']), "failed");
  assert.equal(outcomeOf([outside, "open /keys/app.key: no such file or directory"]), "failed");
  assert.equal(outcomeOf([]), "failed");
});

Deno.test("a refused name excuses a silent failure, unless it is that of a service", () => {
  const outcomeAfter = (name: string, log: string[] = [], hasStartedBefore = false) => {
    const failures = [{ service: "web", why: "exit code 1", log, refusedNames: [name] }];
    return objectionToStart({ failures, services: ["web", "db"], hasStartedBefore }).Outcome;
  };
  assert.equal(outcomeAfter("api.example.com"), "unprovable");
  assert.equal(outcomeAfter("db.home.lan"), "failed");
  assert.equal(outcomeAfter("api.example.com", ["app.key: no such file"]), "failed");
  assert.equal(outcomeAfter("api.example.com", [], true), "failed");
});

Deno.test("a container that the kernel has killed for memory says nothing about the backup", () => {
  assert.equal(outcomeOf([], true, "task: non-zero exit (137): out of memory"), "unprovable");
});

Deno.test("a mounted file is not counted as a folder", () => {
  const file = survey({ name: "/clone/settings.json", isFile: true });
  const counts = countsOf([survey(), survey(), survey({ name: "/clone/photos" }), file]);
  assert.deepEqual(counts, { Volumes: 1, Folders: 1, Files: 1 });
});
