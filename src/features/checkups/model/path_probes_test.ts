import assert from "node:assert/strict";
import { isProblem } from "@/src/model/problem.ts";
import type { Ask } from "./machine.ts";
import { checkPaths } from "./path_probes.ts";

/**
 * Runs the doctor's network path checks on a fake cluster with `count` nodes. The first three nodes
 * are managers. Returns the requests that the checks made, each formatted as `FROM KIND ADDRESS`.
 */
async function tried(count: number, addressOf: (i: number) => string): Promise<string[]> {
  const nodes = Array.from({ length: count }, (_, i) => ({
    id: `n${i}`,
    name: `h${i}`,
    isReady: true,
    addr: addressOf(i),
    managerAddr: i < 3 ? `10.0.0.${i}:2377` : undefined,
  }));
  const asked: string[] = [];
  const ask = (from: string, { name: kind }: { name: string }, query: { address?: string }) => {
    if (kind === "echo") return Promise.resolve({ Port: 4789 });
    asked.push(`${from} ${kind} ${query.address}`);
    return Promise.resolve(kind === "reach" ? { ok: true } : [{ ok: true }, { ok: true }]);
  };
  const findings = await checkPaths(ask as Ask, nodes, {
    dataPort: 4789,
    reports: new Map(nodes.map(({ id }) => [id, {}])),
  });
  assert(!findings.some(isProblem));
  return asked;
}

Deno.test("every node of a large cluster is tested with every manager and four neighbours", async () => {
  const asked = await tried(20, (i) => `10.0.0.${i}`);
  for (let i = 0; i < 20; i++) {
    const own = asked.filter((line) => line.startsWith(`n${i} `));
    assert.equal(own.filter((line) => / reach /.test(line)).length, i < 3 ? 2 : 3, `h${i}`);
    assert.equal(own.filter((line) => / probe /.test(line)).length, 4, `h${i}`);
  }
});

Deno.test("datagrams to an IPv6 address are sent to the data path's port", async () => {
  const asked = await tried(2, (i) => `fd00::${i + 1}`);
  assert(asked.includes("n0 probe [fd00::2]:4789"), asked.join("\n"));
});

Deno.test("a silent node does not make the paths between other nodes look blocked", async () => {
  const nodes = ["a", "b", "silent"].map((id) => ({ id, name: id, isReady: true, addr: id }));
  const echoes = new Set<string>();
  const ask = (node: string, { name: kind }: { name: string }, query: { address?: string }) => {
    if (node === "silent") {
      // Idle echo servers close while this request waits.
      if (kind === "echo") echoes.clear();
      return Promise.reject(new Error("no answer"));
    }
    if (kind === "echo") {
      echoes.add(`${node}:4789`);
      return Promise.resolve({ Port: 4789 });
    }
    const result = { ok: echoes.has(String(query.address)), why: "" };
    return Promise.resolve([result, result]);
  };
  const facts = { dataPort: 4789, reports: new Map([["a", {}], ["b", {}]]) };
  const findings = await checkPaths(ask as Ask, nodes, facts);
  assert.doesNotMatch(JSON.stringify(findings), /broken|no datagram/);
});

Deno.test("a network that a node has not created is no sign of a firewall", async () => {
  const nodes = ["a", "b"].map((id) => ({ id, name: id, isReady: true, addr: id }));
  const answers: Record<string, unknown> = {
    overlay: { Networks: [{ Name: "ingress", Answers: false }] },
    echo: { Port: 4789 },
    probe: [{ ok: true }, { ok: true }],
  };
  const ask = (_: string, { name }: { name: string }) => Promise.resolve(answers[name]);
  const reports = new Map<string, object>([
    ["a", { DataPath: { Addr: "a", Own: ["a"] } }],
    ["b", { Networks: { Problems: { ingress: "it would hide the LAN" } } }],
  ]);
  const findings = await checkPaths(ask as Ask, nodes, { dataPort: 4789, reports });
  assert.deepEqual(findings.filter(isProblem), []);
});
