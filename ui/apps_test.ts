import assert from "node:assert/strict";
import type { ListedJob } from "../src/features/jobs/model/listed_job.ts";
import { answeringNodes, appState, backupState, findingsState, rests, withJobs } from "./apps.ts";
import { state } from "./states.ts";

const volume = { Name: "v", Node: "h1", NodeID: "n", Available: true, Tasks: [], Copies: [] };

Deno.test("an app has the state of its worst service, and is never well without its data", () => {
  const running = state("ok", "Running");
  assert.deepEqual(appState([state("idle", "Finished"), running], [], [volume]), running);
  assert.equal(appState([running, state("bad", "Down")], [], []).label, "Partly down");
  assert.equal(appState([running, state("idle", "Stopped")], [], []).label, "Partly stopped");
  assert.equal(appState([running], [], [{ ...volume, Missing: true }]).tone, "bad");
});

Deno.test("only an app that a person has stopped or taken down rests", () => {
  const [stopped, finished] = [state("idle", "Stopped"), state("idle", "Finished")];
  const [off, on] = [{ stopped: true, scheduled: false }, { stopped: false, scheduled: false }];
  assert.ok(rests(appState([finished, stopped], [], []), [on, off]));
  assert.ok(rests(appState([], [], [], "converged"), []));
  assert.ok(rests(appState([], [], [], "failed"), []));

  for (const newest of ["aborted", "deploying"] as const) {
    assert.ok(!rests(appState([], [], [], newest), []), newest);
  }
  for (const other of [state("bad", "Down"), state("bad", "Failing"), state("ok", "Running")]) {
    assert.ok(!rests(appState([stopped, other], [], []), [off, on]), other.label);
  }
  assert.ok(!rests(appState([finished], [], []), [on]));
  assert.ok(!rests(appState([stopped], [], [{ ...volume, Missing: true }]), [off]));
  const nightly = { stopped: false, scheduled: true };
  assert.ok(!rests(appState([stopped, state("idle", "Scheduled")], [], []), [off, nightly]));
});

Deno.test("a job names an app's state, and hides only the failure that it mends", () => {
  const [running, failing] = [state("ok", "Running"), state("bad", "Failing")];
  const cases: [typeof running, Partial<ListedJob>[], string][] = [
    [running, [{ Kind: "move" }], "busy Moving"],
    [failing, [{ Kind: "move" }], "bad Failing"],
    [running, [{ Kind: "update", Undoes: true }], "busy Undoing the update"],
    [failing, [{ Kind: "deployment" }, { Kind: "restore" }], "busy Restoring"],
    [appState([], [], [], "converged"), [{ Kind: "restore" }], "busy Restoring"],
    [running, [{ Kind: "restore", Problem: "disk full" }], "bad Stuck"],
    [running, [{ Kind: "restore", Waits: true }, { Kind: "backup" }], "ok Running"],
  ];
  for (const [before, jobs, expected] of cases) {
    const { tone, label } = withJobs(before, jobs as ListedJob[]);
    assert.equal(`${tone} ${label}`, expected);
  }
});

Deno.test("a new backup of one volume hides no old, missing or failed backup of another", () => {
  const at = (hour: number) => ({ ...volume, BackupAt: `2026-01-01T0${hour}:00:00Z` });
  const now = Date.parse(at(9).BackupAt);
  assert.deepEqual(backupState([at(7), at(1)], now), state("ok", "8 h ago"));
  assert.deepEqual(backupState([at(7), volume], now), state("busy", "2 h ago, 1 of 2 volumes"));
  assert.equal(backupState([at(7), { ...at(7), BackupProblem: "full" }], now).tone, "bad");
});

Deno.test("a card says that a deployment works only if all its services do", () => {
  const label = (...results: ("works" | "failed" | "not-checked")[]) =>
    findingsState(results.map((Result) => ({ Service: "web", Result, Why: "" }))).label;
  assert.equal(label("works", "works"), "works");
  assert.equal(label("works", "not-checked"), "1 of 2 services not checked");
  assert.equal(label("not-checked"), "not checked");
  assert.equal(label("not-checked", "failed"), "1 of 2 services failed");
});

Deno.test("a closed machine answers only for its own tasks, and one at home in its LAN", () => {
  const nodes = ["rented", "home", "spare"].map((id) => ({
    ...{ id, name: id, state: "ready", addr: "outer", ...id === "home" && { lanAddr: "inner" } },
    labels: id === "rented" ? { "fleet.mesh": "local" } : {},
  }));
  const on = (node: string, isLocal: boolean): string =>
    answeringNodes(nodes, [{ node, state: "running" }], isLocal).join();
  assert.equal(on("home", false), "home (inner),spare (outer)");
  assert.equal(on("rented", false), "rented (outer),home (inner),spare (outer)");
  assert.equal(on("home", true), "home (inner)");
});
