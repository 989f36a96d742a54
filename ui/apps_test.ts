import assert from "node:assert/strict";
import type { ListedJob } from "@/src/features/jobs/listed_job.model.ts";
import {
  answeringNodes,
  appAddresses,
  appState,
  findingsState,
  rests,
  stateWithoutServices,
  withJobs,
} from "./apps.ts";
import type { ClosedPorts } from "@/src/model/ports/public_ports.ts";
import { type State, state } from "./states.ts";
import type { AppState, AppVerdict } from "@/src/model/app_verdict.ts";

const judged = (State: AppState, more: Partial<AppVerdict> = {}): State =>
  appState({ Name: "shop", Kind: "stack", State, Problems: [], ...more });

Deno.test("a card words the managers' verdict, and no warning or update hides an outage", () => {
  const Problems = [{ Kind: "update-failed", Subject: "stack shop" }];
  assert.deepEqual(judged("running"), state("ok", "Running"));
  assert.deepEqual(judged("running", { Problems }), state("busy", "Warning"));
  assert.deepEqual(judged("running", { Rollout: "updating" }), state("busy", "Updating"));
  const worst = judged("partly-down", { Problems, Rollout: "updating" });
  assert.deepEqual(worst, state("bad", "Partly down"));
  assert.equal(appState(undefined).tone, "idle");
});

Deno.test("only an app that a person has stopped or taken down rests", () => {
  const [off, on] = [{ stopped: true, scheduled: false }, { stopped: false, scheduled: false }];
  assert.ok(rests(judged("stopped"), [on, off]));
  for (const newest of ["converged", "failed", "aborted", "deploying"] as const) {
    const isTakenDown = newest === "converged" || newest === "failed";
    assert.equal(rests(stateWithoutServices(newest, []), []), isTakenDown, newest);
  }
  for (const other of ["down", "partly-stopped", "idle"] as const) {
    assert.ok(!rests(judged(other), [off, on]), other);
  }
  const Problems = [{ Kind: "volume-backup", Subject: "volume v" }];
  assert.ok(!rests(judged("stopped", { Problems }), [off]));
  assert.ok(!rests(judged("stopped"), [off, { stopped: false, scheduled: true }]));
});

Deno.test("a job names an app's state, and hides only the failure that it mends", () => {
  const [running, failing] = [state("ok", "Running"), state("bad", "Failing")];
  const cases: [typeof running, Partial<ListedJob>[], string][] = [
    [running, [{ Kind: "move" }], "busy Moving"],
    [failing, [{ Kind: "move" }], "bad Failing"],
    [running, [{ Kind: "update", Undoes: true }], "busy Undoing the update"],
    [failing, [{ Kind: "deployment" }, { Kind: "restore" }], "busy Restoring"],
    [stateWithoutServices("converged", []), [{ Kind: "restore" }], "busy Restoring"],
    [running, [{ Kind: "restore", Problem: "disk full" }], "bad Stuck"],
    [running, [{ Kind: "restore", Waits: true }, { Kind: "backup" }], "ok Running"],
  ];
  for (const [before, jobs, expected] of cases) {
    const { tone, label } = withJobs(before, jobs as ListedJob[]);
    assert.equal(`${tone} ${label}`, expected);
  }
});

Deno.test("a card says that a deployment works only if all its services do", () => {
  const label = (...results: ("works" | "failed" | "not-checked")[]) =>
    findingsState(results.map((Result) => ({ Service: "web", Result, Why: "" }))).label;
  assert.equal(label("works", "works"), "works");
  assert.equal(label("works", "not-checked"), "started, 1 of 2 services without a health check");
  assert.equal(label("not-checked"), "started, without a health check");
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

Deno.test("a port that is closed at this manager's public address links to the app's machine", () => {
  const node = new Map([["rented", { addr: "203.0.113.5" }], ["home", { addr: "192.168.1.2" }]]);
  const tasksByService = new Map([["s", [{ node: "home", state: "running", desired: "running" }]]]);
  const store = { cluster: { self: "rented" }, tables: { node }, tasksByService } as never;
  const services = [{ id: "s", urls: [], published: [{ PublishedPort: 8080, TargetPort: 80 }] }];
  const linksAt = (host: string, closed: ClosedPorts[]): string[] =>
    appAddresses(store, services as never, host, { floating: [], closed });
  assert.deepEqual(linksAt("203.0.113.5", []), ["http://203.0.113.5:8080"]);
  const closed = [{ ServiceID: "s", NodeID: "rented", Addresses: ["203.0.113.5"] }];
  for (const host of ["203.0.113.5", "fleet.example.com", "127.0.0.1"]) {
    assert.deepEqual(linksAt(host, closed), ["http://192.168.1.2:8080"]);
  }
});
