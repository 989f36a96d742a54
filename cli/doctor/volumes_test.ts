import assert from "node:assert/strict";
import type { ListedVolume } from "../../src/features/volumes/model/volume_list.ts";
import type { ApiNode, ApiService, ApiTask } from "../api_types.ts";
import { nodeStates, services } from "./cluster.ts";
import { volumePolicy } from "./volumes.ts";

Deno.test("a cluster that starts tasks without their data is told to change that", () => {
  assert.equal(volumePolicy({ Volumes: "anywhere" })[0]?.fix, "fleet policy set --volumes stay");
  assert.deepEqual(volumePolicy({ Volumes: "stay" }), []);
});

Deno.test("the fix for a lost database gives up neither its node nor its data", () => {
  const node = { ID: "2", Spec: { Name: "h2" }, Status: { State: "down" } } as ApiNode;
  const row = { Name: "db_data", NodeID: "2", Slots: ["db.1"] } as unknown as ListedVolume;
  assert.equal(
    nodeStates([node], "1", [row])[0]?.fix,
    "start its agent (systemctl start fleet): it has the data of db_data",
  );
  const Err = "waits for volume db_data on h2, which is down since 14:02 UTC; " +
    "start empty: fleet volume reset db_data";
  const Status = { State: "pending", Timestamp: "2026-01-01T00:00:00Z", Err };
  const task = { ServiceID: "s", DesiredState: "running", Status } as ApiTask;
  const service = { ID: "s", Spec: { Name: "db" } } as ApiService;
  assert.deepEqual(services([service], [task], Date.UTC(2026, 1)), [{
    level: "error",
    subject: "db",
    text: "waits for volume db_data on h2, which is down since 14:02 UTC",
    fix: "start h2 and its agent again; there is no copy or backup",
  }]);
});
