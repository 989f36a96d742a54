import assert from "node:assert/strict";
import { makeTask } from "@/tests/support/make_task.ts";
import { SharedParts } from "./shared_parts.ts";

const copy = <T>(value: T): T => JSON.parse(JSON.stringify(value)) as T;

Deno.test("tasks of a service share equal specs, keep different ones, and do not change", () => {
  const parts = new SharedParts();
  const one = parts.share(makeTask("one"));
  const two = makeTask("two");
  const shared = parts.share(two);
  assert.equal(shared.Spec, one.Spec);
  assert.equal(shared.ServiceAnnotations, one.ServiceAnnotations);
  assert.equal(shared.Version, one.Version);
  assert.deepEqual(shared, copy(two));
  const other = parts.share(makeTask("three", { container: { Image: "other" } }));
  assert.notEqual(other.Spec, one.Spec);
  assert.equal(other.Spec?.ContainerSpec?.Image, "other");
  const foreign = parts.share(makeTask("four", { ServiceID: "another" }));
  assert.notEqual(foreign.Spec, one.Spec);
});

Deno.test("during an update, the tasks of each version keep sharing their spec", () => {
  const parts = new SharedParts();
  const specs = [1, 2, 1, 2, 1].map((Index) =>
    parts.share(makeTask("t", { SpecVersion: { Index }, container: { Image: `v${Index}` } })).Spec
  );
  assert.equal(new Set(specs).size, 2);
});

Deno.test("a task gets no field, and no value, that only the task before it has", () => {
  const parts = new SharedParts();
  const tasks = [
    makeTask("one", { Labels: { a: "1" }, LogDriver: { Name: "local" } }),
    makeTask("two", { Labels: { a: "2" }, Version: { Index: 2 } }),
    makeTask("three", { UpdatedAt: "2026-02-01T00:00:00Z" }),
  ];
  assert.deepEqual(copy(tasks).map((task) => parts.share(task)), tasks);
});
