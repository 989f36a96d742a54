import assert from "node:assert/strict";
import { ServiceSpec } from "../../model/service_spec.ts";
import { classifiedFields } from "./spec_fields.ts";

interface Schema {
  readonly type: string;
  readonly wrapped?: Schema;
  readonly item?: Schema;
  readonly entries?: Readonly<Record<string, Schema>>;
}

function fieldsOf({ wrapped, item, entries = {} }: Schema, path: string[] = []): string[] {
  const inner = wrapped ?? item;
  if (inner) return fieldsOf(inner, path);
  const found = Object.entries(entries).flatMap(([key, one]) => fieldsOf(one, [...path, key]));
  return found.length > 0 ? found : [path.join(".")];
}

Deno.test("every field of a spec is harmless, owned by a stack or host access", () => {
  assert.deepEqual(classifiedFields().sort(), fieldsOf(ServiceSpec).sort());
});
