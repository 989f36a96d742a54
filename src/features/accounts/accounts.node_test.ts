import assert from "node:assert/strict";
import { clientOfCertificate } from "@/src/api/access/identify.ts";
import type { Backend } from "@/src/api/backend.ts";
import { FleetError } from "@/src/base/errors.ts";
import type { RouteTable, RpcCaller, RpcDialer } from "@/src/model/calls/rpc.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { Accounts, registerAccountRoute } from "./accounts.node.ts";
import type { Running } from "@/src/roles/node/running.ts";
import { world } from "@/tests/scenario/access/accounts_world.ts";
import type { FoundPerson } from "@/src/model/access/person.ts";
import type { Manager } from "@/src/roles/manager/manager.ts";
import { FORMAT } from "@/src/model/upgrade/format.ts";
import { levelsFor } from "@/src/model/upgrade/levels.ts";
import { storeWith } from "@/tests/support/problem_state.ts";

function worker() {
  const clock = new ManualClock();
  const stored = new Map<string, string>();
  const files = {
    read: (name: string) => stored.get(name),
    write: (name: string, text: string) => void stored.set(name, text),
    remove: (name: string) => void stored.delete(name),
  };
  const state = { some: false, reachable: true, silent: false, asked: 0 };
  const bodies: unknown[] = [];
  const call = (route: string, body: unknown) => {
    if (route === "accounts.find") bodies.push(body);
    return Promise.resolve(
      route === "cluster.leader"
        ? { nodeId: "m1", addr: "10.0.0.1:2377" }
        : { found: null, some: state.some, asked: ++state.asked },
    );
  };
  const dialer: RpcDialer = {
    connect: (_address, { signal } = {}) => {
      if (state.silent) {
        return new Promise((_, reject) =>
          signal?.addEventListener("abort", () => reject(signal.reason))
        );
      }
      if (!state.reachable) return Promise.reject(new FleetError("unavailable", "no route"));
      return Promise.resolve({ call, close: () => {} } as unknown as RpcCaller);
    },
  };
  const identity = { nodeId: "w1", managers: [{ addr: "10.0.0.1:2377" }] };
  const running = { manager: undefined, dialer, identity } as unknown as Running;
  return { clock, state, bodies, accounts: () => new Accounts(() => running, clock, files) };
}

Deno.test("a worker asks the managers once for many requests of a client", async () => {
  const { clock, state, accounts } = worker();
  const own = accounts();
  for (let i = 0; i < 10; i++) await own.find({ name: "ann" });
  assert.equal(state.asked, 1);
  await own.find({ name: "bob" });
  assert.equal(state.asked, 2);
  await clock.advance(2_000);
  await own.find({ name: "ann" });
  assert.equal(state.asked, 3);
  assert.equal(clock.timers, 0);
});

Deno.test("a worker without clients learns of the first account before the managers are lost", async () => {
  const { clock, state, accounts } = worker();
  const own = accounts();
  own.start();
  await own.find({ name: "ann" });
  state.some = true;
  await clock.advance(30_000);
  state.reachable = false;
  await assert.rejects(own.find({ name: "ann" }), /no manager answers/);
  own.close();
  assert.equal(clock.timers, 0);
});

Deno.test("without managers, a worker refuses only if somebody had an account, also after a restart", async () => {
  const { clock, state, accounts } = worker();
  state.reachable = false;
  await assert.rejects(accounts().find({ name: "ann" }), /no manager answers: .*no route/);
  state.reachable = true;
  await accounts().find({ name: "ann" });
  state.reachable = false;
  assert.equal(await accounts().find({ name: "ann" }), undefined);
  Object.assign(state, { reachable: true, some: true });
  await accounts().find({ name: "ann" });
  state.silent = true;
  const late = assert.rejects(accounts().find({ name: "ann" }), /no answer within 5 s/);
  await clock.advance(5_000);
  await late;
});

Deno.test("a worker says that it can hide apps, or a leader of 0.7.0 refuses limited accounts", async () => {
  const { bodies, accounts } = worker();
  await accounts().find({ name: "tom" });
  assert.deepEqual(bodies, [{ name: "tom", level: FORMAT }]);
});

Deno.test("a worker of another version refuses a limited account, and gives the reason", async () => {
  const { root, store } = await world();
  await root("POST", "/fleet/users", { Name: "tom", Stacks: ["blog"], HideOthers: true });
  let find = (_body: object, _context: object) => Promise.resolve({ found: {} as FoundPerson });
  const table = { route: (_name: string, _roles: unknown, serve: typeof find) => find = serve };
  const manager = { store, leaderWork: {} } as unknown as Manager;
  registerAccountRoute(table as unknown as RouteTable, () => manager, new ManualClock());
  const workerOf = (ID: string, format: number) => ({
    ID,
    Spec: {},
    Role: "worker",
    Status: { State: "ready" },
    Description: { Levels: levelsFor(format) },
  });
  storeWith({ node: [workerOf("same", FORMAT), workerOf("other", FORMAT - 1)] }, store);
  const isDisabled = async (name: string, nodeId: string) =>
    (await find({ name }, { peer: { nodeId } })).found.disabled;
  assert.equal(await isDisabled("tom", "other"), true);
  assert.equal(await isDisabled("tom", "same"), false);
  assert.equal(await isDisabled("viewer", "other"), false);
  const { found } = await find({ name: "tom" }, { peer: { nodeId: "other" } });
  const backend = { findPerson: () => Promise.resolve(found) } as unknown as Backend;
  await assert.rejects(clientOfCertificate(backend, "tom"), {
    message:
      "the account tom is limited to some apps, so until this node is upgraded (fleet upgrade --all), its access here is disabled",
  });
});
