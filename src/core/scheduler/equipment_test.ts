import assert from "node:assert/strict";
import { makeTask } from "@/tests/support/make_task.ts";
import { settingLabels } from "../../model/containers/container_settings.ts";
import type { Equipment } from "../../model/nodes/equipment.ts";
import type { Node } from "../../model/nodes/node.ts";
import { MemoryStore } from "../store/memory_store.ts";
import { equipmentNeeds } from "./equipment.ts";

const node = (ID: string, Architecture: string, Equipment: Equipment): Node => ({
  ...{ ID, Version: { Index: 0 }, CreatedAt: "", UpdatedAt: "" },
  ...{ Spec: {}, Role: "worker", Status: { State: "ready" } },
  Description: { Platform: { Architecture }, Equipment: { Runtimes: [], ...Equipment } },
});

const NODES = [
  node("bare", "x86_64", { Paths: [] }),
  node("pi", "aarch64", { Paths: ["/dev/video11"] }),
  node("tower", "x86_64", {
    Paths: ["/dev/dri", "/dev/nvidia0"],
    Runtimes: ["nvidia"],
    Emulated: ["arm64"],
  }),
];

function suitable(Labels: Record<string, string>): string {
  const store = new MemoryStore([]);
  store.apply(1, NODES.map((object) => ({ op: "create", table: "node", object })));
  const { NodeID: _, ...task } = makeTask("t");
  const needs = equipmentNeeds(store, { ...task, Spec: { ContainerSpec: { Labels } } });
  return NODES.filter(({ Description }) => needs.every(({ isMet }) => isMet(Description!))).map((
    { ID },
  ) => ID).join(" ");
}

Deno.test("a task needs all of its devices that nodes report", () => {
  assert.equal(suitable({ "fleet.devices": "/dev/dri/,/dev/disk/by-id/a" }), "tower");
  assert.equal(suitable({ "fleet.devices": "/dev/dri,/dev/video11" }), "");
});

Deno.test("a privileged task needs one of its devices, if a node has one", () => {
  const privileged = { "fleet.privileged": "true" };
  assert.equal(suitable({ ...privileged, "fleet.devices": "/dev/dri,/dev/video11" }), "pi tower");
  assert.equal(suitable({ ...privileged, "fleet.devices": "/dev/apex_0" }), "bare pi tower");
});

Deno.test("GPUs, runtimes and platforms choose the node", () => {
  for (const [count, nodes] of [[-1, "tower"], [2, ""]] as const) {
    assert.equal(
      suitable(settingLabels({ device_requests: [{ count, capabilities: ["gpu"] }] })),
      nodes,
    );
  }
  assert.equal(suitable(settingLabels({ runtime: "nvidia" })), "tower");
  assert.equal(suitable(settingLabels({ platform: "linux/arm64" })), "pi tower");
});
