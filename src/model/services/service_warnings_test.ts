import assert from "node:assert/strict";
import type { Mount } from "../containers/container_spec.ts";
import { withOwnLabel } from "../labels/own_labels.ts";
import { sourceOf } from "../ports/port_source.ts";
import { scalingOf } from "./scaling.ts";
import { scheduleOf } from "./schedule.ts";
import type { ServiceSpec } from "./service_spec.ts";
import { serviceWarnings } from "./service_warnings.ts";
import { backupLabels, commandsAt } from "@/src/features/backups/save/backup_labels.model.ts";

const DATA: Mount = { Type: "volume", Source: "data", Target: "/data" };
const db = (more: ServiceSpec = {}, container = {}): ServiceSpec => ({
  Name: "db",
  TaskTemplate: { ContainerSpec: { Mounts: [DATA], ...container } },
  ...more,
});
const warned = (spec: ServiceSpec, before?: ServiceSpec) =>
  serviceWarnings(spec, { before, policy: { Volumes: "stay" } }).join("\n");
const replicas = (Replicas: number) => ({ Mode: { Replicated: { Replicas } } });

Deno.test("labels work with the other prefix", () => {
  const Labels = {
    "io.fleet.schedule": "@daily",
    "io.fleet.schedule.keep": "7",
    "io.fleet.replicas.max": "4",
    "io.fleet.target.cpu": "50%",
    "io.fleet.source.80": "proxy",
    "fleet.backup.before": "dump",
  };
  assert.equal(scheduleOf({ Labels })?.keep, 7);
  assert.equal(scalingOf({ Labels })?.max, 4);
  assert.equal(sourceOf({ Labels }, 80), "proxy");
  assert.deepEqual(commandsAt("before", Labels), [{ line: "dump", shell: true }]);
  assert.deepEqual(backupLabels(Labels), { "io.fleet.backup.before": "dump" });
  assert.equal(warned({ Name: "a", Labels }), "");
});

Deno.test("a flag changes a label under the spelling that it has, and removes both", () => {
  assert.deepEqual(withOwnLabel({ "io.fleet.a": "1" }, "fleet.a", "2"), { "io.fleet.a": "2" });
  const both = { "io.fleet.a": "1", "fleet.a": "1" };
  assert.deepEqual(withOwnLabel(both, "fleet.a", "2"), { "fleet.a": "2" });
  assert.deepEqual(withOwnLabel(both, "fleet.a"), {});
});

Deno.test("labels without the effect that was meant give a warning", () => {
  const cases: [Record<string, string>, RegExp][] = [
    [{ "fleet.backup.befor": "x" }, /befor is unknown .*did you mean fleet\.backup\.before\?$/],
    [{ "io.fleet.volume": "stay" }, /did you mean io\.fleet\.volumes\?$/],
    [{ "fleet.source.PORT": "proxy" }, /is unknown/],
    [{ "fleet.colour": "x" }, /is unknown and has no effect$/],
    [{ "io.fleet.privileged": "true" }, /no effect on a service: set it on the container/],
    [{ "fleet.repo": "x" }, /only fleet sets io\.fleet\.repo$/],
    [{ "fleet.drain": "1s", "io.fleet.drain": "2s" }, /differ, and only fleet\.drain counts/],
    [{ "fleet.drain": "1s", "io.fleet.drain": "1s", "io.fleet.repo": "x", "fleets": "" }, /^$/],
    [{ "fleet.volumes": "Anywhere" }, /fleet\.volumes: "Anywhere" .* counts as stay$/],
    [{ "fleet.volumes.shared": "data, /data/, dat" }, /^[^\n]*"dat" matches no mount[^\n]*$/],
  ];
  for (const [Labels, expected] of cases) assert.match(warned(db({ Labels })), expected);
  const Labels = { "fleet.volumes": "stay" };
  assert.match(warned(db({}, { Labels })), /on a container: .*deploy\.labels/);
  const Mounts = [{ ...DATA, VolumeOptions: { Labels } }];
  assert.match(warned(db({}, { Mounts })), /no effect on a volume: set it on the service/);
});

Deno.test("start-first with written data gives a warning when it is set or used", () => {
  const first = { UpdateConfig: { Order: "start-first" } } as const;
  assert.match(warned(db(first)), /both write to volume data.*--update-order stop-first/);
  assert.match(warned(db({ RollbackConfig: first.UpdateConfig })), /--rollback-order stop-first/);
  assert.match(warned(db(first), db()), /start-first/);
  assert.match(warned(db(first, { Image: "new" }), db(first)), /start-first/);
  assert.equal(warned(db({ ...first, ...replicas(0) }), db(first)), "");
  assert.equal(warned(db(first, { Mounts: [{ ...DATA, ReadOnly: true }] })), "");
  assert.equal(warned(db({ ...first, Labels: { "fleet.volumes.shared": "/data" } })), "");
});

Deno.test("more replicas with local data give a warning", () => {
  assert.match(warned(db(replicas(2)), db()), /2 replicas write to volume data.* wait otherwise/);
  assert.equal(warned(db(replicas(2)), db(replicas(3))), "");
  const Labels = { "fleet.replicas.max": "5", "fleet.target.cpu": "50%" };
  assert.match(warned(db({ Labels })), /up to 5 replicas/);
  assert.match(serviceWarnings(db(replicas(2)), {})[0]!, /on one node write to the same files/);
  assert.equal(warned(db(replicas(2), { Mounts: [{ ...DATA, Source: "d{{.Task.Slot}}" }] })), "");
});
