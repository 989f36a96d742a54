/** A manager that lacks the format would halt at the cluster's data, or drop parts of it. */
import assert from "node:assert/strict";
import { decodeChanges } from "@/tests/support/codec.ts";
import { controlContext } from "@/tests/support/control_context.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import * as crypto from "../../adapters/crypto/certificates.ts";
import type { ControlContext } from "../../core/control/context.ts";
import { updateNode } from "../../core/control/nodes.ts";
import { MemoryStore } from "../../core/store/memory_store.ts";
import { FORMAT } from "../../model/upgrade/format.ts";
import { type Levels, levelsFor } from "../../model/upgrade/levels.ts";
import { FEATURES } from "../../wiring/features.ts";
import { issueCertificate } from "./certificate_authority.ts";
import { Writer } from "./writer.ts";

const NEW = levelsFor(FORMAT);
const OLD = levelsFor(FORMAT - 1);
const trust = { ...crypto, verify: crypto.verifyCertificate, equal: crypto.equalTexts };
const tokenOf = (role: string) => `SWMTKN-1-${"a".repeat(50)}-${role}`;

/** A leader. Each node is a manager if its name begins with m. */
async function leaderOf(nodes: Record<string, Levels | undefined>) {
  const store = new MemoryStore(FEATURES);
  const propose = (data: Uint8Array) => {
    store.apply(store.index + 1, decodeChanges(data));
    return Promise.resolve(store.index);
  };
  const writer = new Writer({ store, proposer: { propose }, clock: new ManualClock() });
  const context = controlContext();
  const write = <T>(run: (context: ControlContext) => T) =>
    writer.write((tx) => run({ ...context, tx }));
  const { certPem: CACert, keyPem: CAKey } = trust.createRootCa(context.nowMs);
  const JoinTokens = { Worker: tokenOf("worker"), Manager: tokenOf("manager") };
  await write(({ tx }) => {
    tx.create("cluster", { ID: "c", Spec: {}, Levels: NEW, RootCA: { CACert, CAKey, JoinTokens } });
    for (const [ID, Levels] of Object.entries(nodes)) {
      const Role = ID.startsWith("m") ? "manager" : "worker";
      const described = Levels && { Description: { Hostname: ID, Levels } };
      tx.create("node", { ID, Spec: { Role }, Role, Status: { State: "ready" }, ...described });
    }
  });
  return {
    promote: (id: string) =>
      write((context) => {
        const version = store.get("node", id)!.Version.Index;
        updateNode(context, { id, version, spec: { Role: "manager" } });
      }),
    report: (id: string, Levels: Levels) =>
      write(({ tx }) => tx.update("node", { ...tx.get("node", id)!, Description: { Levels } })),
    join: (role: string, levels?: Levels) => {
      const request = { csr: trust.createKeyAndCsr().csrPem, token: tokenOf(role) };
      const leader = { store, write, external: undefined as never };
      return issueCertificate(leader, trust, { ...request, ...levels && { levels } }, undefined);
    },
  };
}

Deno.test("a worker is promoted only when it has shown the format in use", async () => {
  const leader = await leaderOf({ m1: NEW, w1: OLD, w2: undefined });
  await assert.rejects(leader.promote("w1"), /w1 cannot be a manager, .* too old .*: upgrade/);
  await assert.rejects(leader.promote("w2"), /its version is still unknown/);
  await leader.report("w1", NEW);
  await leader.promote("w1");
});

Deno.test("a node without the format in use joins only as a worker", async () => {
  const leader = await leaderOf({ m1: NEW });
  for (const levels of [OLD, undefined]) {
    await assert.rejects(leader.join("manager", levels), /cannot join as a manager/);
    assert.equal((await leader.join("worker", levels)).role, "worker");
  }
  assert.equal((await leader.join("manager", NEW)).role, "manager");
});
