/**
 * Public is what the user docs show. released.txt has what those of the releases have shown, and all
 * of it must still be in the code and in the docs. RELEASING.md says how a release extends the list.
 */
import assert from "node:assert/strict";
import { FleetClient } from "@/client/mod.ts";
import { fleetRoutes } from "@/src/api/routes/fleet_routes.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { codeSurface } from "./code_surface.ts";
import { Manual, type Row } from "./manual_surface.ts";
import { fromRoot } from "./source_files.ts";
import { isLeftOut } from "../support/left_out.ts";

const LIST = "tests/architecture/released.txt";
const MANUAL = new Manual(fromRoot(""));

const HEADER = `\
# What the docs of the releases have shown; see CONTRIBUTING.md. Each line is "subject: item item …".
# Commands: --flag= takes a value, -a/--b is a short form, args/2 accepts two positional arguments.
# Routes: ?a is a parameter of the query, .A[].B a field of the answer.
# Client: f#1 is the first parameter of f, f/2 accepts two arguments, f() is the result.
`;

type Surface = ReadonlyMap<string, ReadonlySet<string>>;

function merged(rows: readonly Row[]): Surface {
  const surface = new Map<string, Set<string>>();
  for (const [subject, ...items] of rows) {
    surface.set(subject, new Set([...surface.get(subject) ?? [], ...items]));
  }
  return surface;
}

function parse(text: string): Row[] {
  return text.split("\n").filter((line) => /^[^#]/.test(line)).map((line) => {
    const [subject = "", items] = line.split(/:(?: |$)/, 2);
    return [subject, ...items?.match(/\S+/g) ?? []];
  });
}

function format(surface: Surface): string {
  const lines = [...surface].map(([subject, items]) => [`${subject}:`, ...items].join(" "));
  return `${HEADER}${lines.join("\n")}\n`;
}

/** One line for each released subject that has lost items, or is gone. */
function losses(released: Surface, current: Surface): string[] {
  return [...released].flatMap(([subject, items]) => {
    if (isLeftOut(subject)) return [];
    const there = current.get(subject);
    if (!there) return [`${subject} is gone`];
    const lost = [...items.difference(there)].filter((item) => !isLeftOut(item));
    return lost.length === 0 ? [] : [`${subject} has lost ${lost.join(" ")}`];
  });
}

Deno.test("every name from the docs of a release is still in the code and in the docs", async () => {
  const released = parse(await Deno.readTextFile(fromRoot(LIST)));
  const current = [...MANUAL.shownOf(await codeSurface()), ...MANUAL.ownRows()];
  if (Deno.env.get("RELEASE") === "1") {
    await Deno.writeTextFile(fromRoot(LIST), format(merged([...released, ...current])));
  }
  assert.ok(released.length > 100, `${LIST} has only ${released.length} lines`);
  const lost = losses(merged(released), merged(current));
  assert.ok(
    lost.length === 0,
    `programs written for a release would break:\n  ${lost.join("\n  ")}\n` +
      `Keep it, or name the break and its way out in CHANGELOG.md and delete it from ${LIST}.`,
  );
});

Deno.test("only what the docs show counts as public", () => {
  const offered: Row[] = [
    ["fleet ps", "--all", "-a/--all", "--unheard-of"],
    ["fleet unheard-of", "args/0"],
    ["API GET", "/nodes", "/fleet/status", "/fleet/volumes/{}", "/fleet/ping"],
    ["labels", "fleet.drain", "io.fleet.asked"],
  ];
  assert.deepEqual(MANUAL.shownOf(offered), [
    ["fleet ps", "--all", "-a/--all"],
    ["API GET", "/nodes", "/fleet/status", "/fleet/volumes/{}"],
    ["labels", "fleet.drain"],
  ]);
});

Deno.test("the public routes are exactly those that a page names", () => {
  const declared = fleetRoutes(FEATURES).filter(({ project }) => project)
    .map(({ method, path }) => `${method} ${path.replace(/:(\w+)/g, "{$1}")}`);
  assert.deepEqual(declared.sort(), MANUAL.routes());
});

Deno.test("the client's page describes each of its methods", async () => {
  const page = await Deno.readTextFile(fromRoot("client/README.md"));
  const methods = Object.getOwnPropertyNames(FleetClient.prototype);
  assert.deepEqual(methods.filter((name) => !page.includes(`\`${name}(`)), ["constructor"]);
});
