/** Each feature's `levels.txt` has a digest of its stored schemas for each of its levels. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import type { SchemaFields } from "../../src/model/json.ts";
import { schemasOf, tablesIn } from "../../src/model/objects.ts";
import { fromRoot } from "./source_files.ts";
import { FEATURES } from "../../src/wiring/features.ts";
import { withKernel } from "../../src/model/levels.ts";

type Schema = SchemaFields & { type?: string; literal?: unknown; options?: readonly unknown[] };

/** One line for each field and each allowed value, with its type. */
function shape(schema: Schema, path: string): string[] {
  const here = `${path}:${schema.type}${schema.literal ?? ""}`;
  const inner = schema.wrapped ?? schema.item ?? schema.value;
  return [
    here,
    ...(inner ? shape(inner, here) : []),
    ...Object.entries(schema.entries ?? {}).flatMap(([name, one]) => shape(one, `${here}.${name}`)),
    ...(schema.options ?? []).flatMap((one) =>
      typeof one === "object" ? shape(one as Schema, here) : `${here}=${one}`
    ),
  ];
}

Deno.test("each table belongs to the kernel or to one feature", () => {
  assert.deepEqual(
    withKernel(FEATURES).flatMap(({ tables }) => tablesIn(tables)),
    tablesIn(schemasOf(FEATURES)),
  );
});

for (const { name, level, tables } of withKernel(FEATURES)) {
  if (tablesIn(tables).length === 0) continue;
  Deno.test(`the stored schemas of ${name} change only with its level`, async () => {
    const file = `${name === "kernel" ? "src/model" : `src/features/${name}`}/levels.txt`;
    const lines = tablesIn(tables).flatMap((table) => shape(tables[table] as Schema, table)).sort();
    const digest = createHash("sha256").update(lines.join("\n")).digest("hex").slice(0, 16);
    const recorded = (await Deno.readTextFile(fromRoot(file))).split("\n")
      .find((line) => line.startsWith(`${level} `));
    assert.ok(recorded, `add the line "${level} ${digest}" to ${file}`);
    assert.ok(
      recorded === `${level} ${digest}`,
      `the stored schemas of ${name} have changed: raise its level, as docs/versions.md describes`,
    );
  });
}
