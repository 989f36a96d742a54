import assert from "node:assert/strict";
import { makeTask } from "@/tests/support/make_task.ts";
import { step } from "../../core/task/step.ts";
import { EngineError } from "./engine_error.ts";
import { PullError } from "./engine_pulls.ts";

async function faultOf(State: "preparing" | "starting", error: Error) {
  const fail = () => Promise.reject(error);
  const controller = { prepare: fail, start: fail, facts: () => Promise.resolve({}) };
  const options = { now: () => 0, signal: new AbortController().signal };
  return (await step(makeTask("t"), { State }, controller as never, options))?.Fault;
}

Deno.test("the engine's refusal of a container becomes the cause in the task's status", async () => {
  const cases = {
    "Bind for 0.0.0.0:80 failed: port is already allocated": { NodeOnly: true },
    "listen tcp4 0.0.0.0:80: bind: address already in use": { NodeOnly: true },
    'invalid mount config for type "bind": bind source path does not exist: /srv/a': {
      Path: "/srv/a",
    },
    "exec: no such file or directory": {},
  };
  for (const [message, fault] of Object.entries(cases)) {
    for (const state of ["preparing", "starting"] as const) {
      assert.deepEqual(await faultOf(state, new EngineError(500, message)), fault, message);
    }
  }
});

Deno.test("a failed pull says whether another node may do better", async () => {
  const pull = (problem: PullError["problem"], said = "") =>
    faultOf("preparing", new PullError(problem, "app", said));
  assert.deepEqual(await pull("not-found"), { Pull: true });
  assert.deepEqual(await pull("platform"), { Pull: true, Variant: true });
  assert.deepEqual(await pull("never"), { Pull: true, NodeOnly: true });
  assert.deepEqual(await pull("other", "no space left on device"), { Pull: true, NodeOnly: true });
});

Deno.test("a start that fails after a flush of the firewall names that cause and its cure", () => {
  const failures = [
    "-t nat -I DOCKER -i fl-4097 -j RETURN: iptables: No chain/target/match by that name.\n",
    "-t filter -A DOCKER-FORWARD -i fl-4097 -j ACCEPT: iptables: No chain/target/match by that name.",
    "-I FORWARD -o fl-4097 -j DOCKER: iptables v1.8.9 (nf_tables): Chain 'DOCKER' does not exist",
  ];
  for (const failure of failures) {
    const said =
      `Failed to Setup IP tables: (iptables failed: iptables --wait ${failure} (exit status 1))`;
    const { message, fault } = new EngineError(500, said);
    assert.match(message, /^the Docker Engine on this node has lost .* systemctl restart docker/);
    assert.deepEqual(fault, { NodeOnly: true });
  }
  const withoutModule =
    "iptables failed: iptables -t raw -A PREROUTING -j DROP: No chain/target/match by that name.";
  assert.equal(new EngineError(500, withoutModule).message, withoutModule);
});
