import assert from "node:assert/strict";
import { JOINED_BY_LABEL, SHARING_LABELS } from "../../src/model/sharing.ts";
import type { VerbContext } from "../verb.ts";
import { untilMembersFollow } from "./members.ts";

const Mode = { Replicated: { Replicas: 1 } };
const VPN = {
  ...{ Name: "shop_vpn", Mode },
  Labels: { "com.docker.stack.namespace": "shop", [JOINED_BY_LABEL]: "shop_client" },
};
const JOINS = { ContainerSpec: { Labels: { [SHARING_LABELS.network_mode]: "service:shop_vpn" } } };
const RUNS = { Status: { State: "running" } };
const STARTS = { Status: { State: "running", Message: "health: starting" } };
const waitsFor = (name: string) => ({
  Status: { State: "pending", Err: `waiting for ${name}` },
  Wait: { Kind: "dependency", Services: [name] },
});

/** Both tasks take their next states after each change. Returns the last step, and the warnings. */
async function follow(...steps: (readonly [owner: object, member: object])[]) {
  let step = 0;
  const services = [{ ID: "vpn", Spec: VPN }, {
    ID: "client",
    Spec: { Name: "shop_client", Mode },
  }];
  const get = (path: string, { query }: { query: { after?: number } }) => {
    if (path === "/services") return services;
    if (path !== "/tasks") return { Mark: query.after === undefined ? step : ++step };
    return steps[step]!.map((task, i) => (
      {
        ServiceID: services[i]!.ID,
        Slot: 1,
        DesiredState: "running",
        Spec: i ? JOINS : {},
        ...task,
      }
    ));
  };
  const warnings: string[] = [];
  const context = {
    client: { get: async (...given: Parameters<typeof get>) => get(...given) },
    env: { now: () => 0, sleep: () => new Promise(() => {}) },
    warn: (line: string) => warnings.push(line),
  };
  await untilMembersFollow(context as unknown as VerbContext, [VPN]);
  return [step, ...warnings];
}

Deno.test("a command returns when the members run in their owner's new network", async () => {
  assert.deepEqual(
    await follow(
      [STARTS, { ...RUNS, Stranded: true }],
      [STARTS, waitsFor("shop_vpn")],
      [RUNS, { Status: { State: "preparing" } }],
      [RUNS, RUNS],
    ),
    [3],
  );
});

Deno.test("a member on a lost node is not awaited, and one that fails is named", async () => {
  assert.deepEqual(await follow([RUNS, { ...RUNS, Stranded: true, DesiredState: "shutdown" }]), [
    0,
  ]);
  const ended = (Status: object) => follow([RUNS, { Status, DesiredState: "shutdown" }]);
  assert.deepEqual(await ended({ State: "rejected", Err: "no such user" }), [
    0,
    "shop-client-1 has not started: no such user",
  ]);
  assert.match(`${await ended({ State: "failed", ContainerStatus: { ExitCode: 3 } })}`, /code 3/);
});

Deno.test("a member that cannot follow ends the wait, and is named", async () => {
  const unhealthy = { Status: { State: "running", Message: "unhealthy" } };
  for (const [owner, awaited] of [[unhealthy, "shop_vpn"], [RUNS, "shop_db"]] as const) {
    assert.deepEqual(await follow([owner, waitsFor(awaited)]), [
      0,
      `shop-client-1 has not started: waiting for ${awaited}`,
    ]);
  }
});
