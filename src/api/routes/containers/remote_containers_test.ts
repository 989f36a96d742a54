import assert from "node:assert/strict";
import { FakeCluster } from "@/tests/support/fake_cluster.ts";
import { answerConnection } from "../../../base/http/answer.ts";
import { CONTAINER_NAME_LABEL } from "../../../model/stacks/compose_labels.ts";
import type { Backend } from "../../backend.ts";
import type { EngineFetch } from "../../engine_fetch.ts";
import { remoteExchange } from "./remote_exchange.ts";
import { findRemoteTask } from "./remote_containers.ts";

const HERE = "a".repeat(64);
const FAR = "b".repeat(64);

/**
 * Creates a two-node cluster. The first node receives the requests. `claims` lists the container
 * ids that the second node reports for its tasks.
 */
function cluster(...claims: string[]) {
  const fake = new FakeCluster();
  fake.fill({ nodes: 2, services: 1, tasks: 2 * claims.length });
  const second = [...fake.store.all("node")][1]!.ID;
  const tasks = [...fake.store.tasksOfNode(second)];
  claims.forEach((ContainerID, i) => {
    const task = tasks[i]!;
    const object = { ...task, Status: { ...task.Status, ContainerStatus: { ContainerID } } };
    fake.apply({ op: "update", table: "task", object });
  });
  const exchanged: string[] = [];
  const backend = {
    ...fake.backend(),
    exchange: ({ taskId }: { taskId: string }) => {
      exchanged.push(taskId);
      return Promise.resolve({});
    },
  } as unknown as Backend;
  const engine: EngineFetch = (target) =>
    Promise.resolve(new Response("{}", { status: target.includes(HERE.slice(0, 12)) ? 200 : 404 }));
  return { backend, engine, tasks, exchanged, fake };
}

const request = (method: string, target: string) =>
  ({ method, target, version: "1.1", headers: [] }) as unknown as Parameters<
    typeof remoteExchange
  >[2];

Deno.test("a request about a container of this node stays here, whatever another node claims", async () => {
  const { backend, engine, exchanged } = cluster(HERE, FAR);
  for (
    const target of [`/containers/${HERE}/attach`, `/v1.41/containers/${HERE.slice(0, 12)}/attach`]
  ) {
    assert.equal(await remoteExchange(backend, engine, request("POST", target)), undefined);
  }
  const copy = request("PUT", `/containers/${HERE}/archive?path=/`);
  assert.equal(await remoteExchange(backend, engine, copy), undefined);
  assert.deepEqual(exchanged, []);
  assert.equal(await findRemoteTask(backend, engine, HERE), undefined);
  const dead = () => Promise.reject(new Error("no engine"));
  assert.equal(
    await findRemoteTask(backend, dead, FAR),
    undefined,
    "the container may be on this node",
  );
});

Deno.test("a container_name does not stand in for a plain container of another node", async () => {
  const { backend, engine, tasks: [task], fake } = cluster(FAR);
  const ContainerSpec = { Labels: { [CONTAINER_NAME_LABEL]: "vault" } };
  const object = { ...fake.store.get("task", task!.ID)!, Spec: { ContainerSpec } };
  fake.apply({ op: "update", table: "task", object });
  const find = (has: boolean) => {
    const exchange = ({ path }: { path: string }) => {
      const body = Response.json(has && path === "has-container?name=vault").body!;
      return Promise.resolve(answerConnection({ status: 200, contentType: "text/plain", body }));
    };
    return findRemoteTask({ ...backend, exchange }, engine, "vault");
  };
  assert.equal((await find(true))?.ID, task!.ID, "without accounts, one person chose both names");
  fake.apply({ op: "create", table: "user", object: { ID: "u", Spec: { Name: "dora" } } } as never);
  assert.equal((await find(false))?.ID, task!.ID);
  await assert.rejects(find(true), /vault is a container on \S+, and also .* fleet exec service-0/);
});

Deno.test("the stopped container that a moved service has left does not stand for it", async () => {
  const { backend, tasks: [task], fake } = cluster(FAR);
  const Labels = { [CONTAINER_NAME_LABEL]: "vault", "com.docker.swarm.task.name": "a.1.old" };
  const object = { ...fake.store.get("task", task!.ID)!, Spec: { ContainerSpec: { Labels } } };
  fake.apply({ op: "update", table: "task", object });
  const find = (Running: boolean) =>
    findRemoteTask(
      backend,
      () =>
        Promise.resolve(Response.json({ Name: "/vault", State: { Running }, Config: { Labels } })),
      "vault",
    );
  assert.equal((await find(false))?.ID, task!.ID);
  assert.equal(await find(true), undefined);
});

Deno.test("containers of other nodes are found by short id, full id and name", async () => {
  const { backend, engine, tasks } = cluster(FAR);
  const [task] = tasks;
  for (const reference of [FAR, FAR.slice(0, 12), `service-0.${task!.Slot}.${task!.ID}`]) {
    assert.equal((await findRemoteTask(backend, engine, reference))?.ID, task!.ID, reference);
  }
  assert.equal(await findRemoteTask(backend, engine, FAR.slice(0, 6)), undefined);
});

Deno.test("a container that two tasks claim belongs to neither", async () => {
  const { backend, engine } = cluster(FAR, `${FAR.slice(0, 12)}${"c".repeat(52)}`);
  await assert.rejects(
    findRemoteTask(backend, engine, FAR.slice(0, 12)),
    /^FleetError: several tasks claim the container b{12}: service-0\.\d\.\w+, service-0\.\d\.\w+; name/,
  );
  assert.ok(await findRemoteTask(backend, engine, FAR), "the whole id is one task's");
});

Deno.test("requests about a container of this node do not wait for the managers", async () => {
  const { backend, engine } = cluster(FAR);
  let reads = 0;
  const read: Backend["read"] = (look) => {
    reads++;
    return backend.read(look);
  };
  const counted = { ...backend, read } as Backend;
  // `web.1.x` is a local container whose name looks like a task name.
  const named: EngineFetch = (target, init) =>
    /web\.1\.x|mine/.test(target) ? Promise.resolve(new Response("{}")) : engine(target, init);
  for (const reference of [HERE, HERE.slice(0, 12), "web.1.x", "mine"]) {
    assert.equal(await findRemoteTask(counted, named, reference), undefined);
  }
  assert.equal(reads, 0);
  assert.ok(await findRemoteTask(counted, named, FAR));
  assert.equal(reads, 1);
});
