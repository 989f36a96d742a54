import assert from "node:assert/strict";
import type { Assignments, PortLimit } from "../../model/calls/session.ts";
import { PortLimits } from "./port_limits.ts";

const { signal } = new AbortController();

class Machine {
  rules = "";
  isBroken = false;
  isPublic = true;
  addressReads = 0;
  readonly listeners = new Set<string>();
  readonly ofTasks = new Set<string>();
  readonly limits = new PortLimits({
    patchRuleset: (script) => {
      if (this.isBroken) return Promise.reject(new Error("nft refused the rules"));
      this.rules = script;
      return Promise.resolve();
    },
    listRules: () => Promise.resolve(this.rules),
    portUsers: (ports) => {
      const used = [...this.listeners].filter((key) =>
        ports.some(({ port, count = 1 }) => {
          const number = Number(key.split("/")[1]);
          return number >= port && number < port + count;
        })
      );
      return Promise.resolve(new Map(used.map((key) => [key, "a program"])));
    },
    taskPorts: () => Promise.resolve(this.ofTasks),
  }, () => {
    this.addressReads++;
    return { isPublic: this.isPublic, hasIPv4: this.isPublic, homeInterfaces: [] };
  });

  tell(...spans: Pick<PortLimit, "published" | "count">[]): void {
    const ports = spans.map((span): PortLimit => ({ protocol: "tcp", closed: "all", ...span }));
    const update: Assignments["update"] = [{ kind: "limits", id: "s", ports }];
    this.limits.apply({ kind: "complete", appliesTo: 0, resultsIn: 1, update, remove: [] });
  }

  get closed(): string {
    return /dport \{ (.*?) \}/.exec(this.rules)?.[1] ?? "";
  }

  /** Returns the closed ports during the pass. */
  pass(audit = false): Promise<string> {
    return this.limits.around(audit, () => Promise.resolve(this.closed), signal);
  }
}

Deno.test("a port is closed before a pass opens it, and until a pass has removed it", async () => {
  const machine = new Machine();
  machine.tell({ published: 80 });
  assert.equal(await machine.pass(), "80");
  machine.tell({ published: 90 });
  assert.deepEqual([await machine.pass(), machine.closed], ["80, 90", "90"]);
});

Deno.test("a program keeps the port that it had first, and a task does not", async () => {
  const machine = new Machine();
  machine.listeners.add("tcp/22").add("tcp/25");
  machine.ofTasks.add("tcp/25");
  machine.tell({ published: 20, count: 10 });
  assert.equal(await machine.pass(), "20-21, 23-29");
  machine.listeners.add("tcp/28");
  assert.equal(await machine.pass(true), "20-21, 23-29");
  machine.listeners.delete("tcp/22");
  await machine.limits.ensure(signal);
  assert.equal(machine.closed, "20-29");
});

Deno.test("a port that the mesh holds is closed although a program listens there", async () => {
  const machine = new Machine();
  machine.listeners.add("tcp/80");
  machine.tell({ published: 80 });
  const server = { name: "s", protocol: "tcp", published: 80, target: 80, reals: [] } as const;
  await machine.limits.ensure(signal, [server]);
  assert.equal(machine.closed, "80");
});

Deno.test("an audit restores deleted rules", async () => {
  const machine = new Machine();
  machine.tell({ published: 80 });
  await machine.pass();
  machine.rules = "";
  assert.equal(await machine.pass(true), "80");
});

Deno.test("refused rules keep ports from opening on a public machine, and not at home", async () => {
  const machine = new Machine();
  machine.isBroken = true;
  machine.tell({ published: 80 });
  await assert.rejects(machine.limits.ensure(signal), /nft refused/);
  machine.isPublic = false;
  await machine.limits.ensure(signal);
});

Deno.test("only addresses of another node's report get into the rules", async () => {
  const machine = new Machine();
  const blocked = ["192.0.2.0-192.0.2.9", "192.0.2.5", "2001:db8::1", "} flush ruleset"];
  const ports = [{ protocol: "udp", published: 53, blocked } as const];
  const update = [{ kind: "limits", id: "s", ports } as const];
  machine.limits.apply({ kind: "complete", appliesTo: 0, resultsIn: 1, update, remove: [] });
  await machine.pass();
  assert.deepEqual(machine.rules.match(/udp .*/g), [
    "udp dport { 53 } ip saddr { 192.0.2.0-192.0.2.9 } drop",
    "udp dport { 53 } ip6 saddr { 2001:db8::1 } drop",
  ]);
});

Deno.test("the machine's addresses are read for new limits and at audits, not at each start", async () => {
  const machine = new Machine();
  machine.tell({ published: 80 });
  await machine.pass();
  await machine.pass();
  await machine.limits.ensure(signal);
  assert.equal(machine.addressReads, 1);
  await machine.pass(true);
  assert.equal(machine.addressReads, 2);
  machine.tell({ published: 81 });
  await machine.limits.ensure(signal);
  assert.equal(machine.addressReads, 3);
});
