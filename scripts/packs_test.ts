import assert from "node:assert/strict";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { joinIntoPacks } from "./packs.ts";

/** Too large to be loaded in vain. */
const BALLAST = `/* ${"x".repeat(200_000)} */`;

/** As the bundler writes it. */
const SPLIT = new Map(Object.entries({
  "main.js": `import {
  say
} from "./chunk-say.js";

// main.ts
say(import.meta.main);
var [first, second] = await Promise.all([import("./first-1.js"), import("./second-1.js")]);
say(first.made instanceof second.Shared, second.place);
await import("./broken-1.js").catch((error) => say(error.message));
`,
  "chunk-say.js": `// say.ts
var print = (...words) => console.log(...words);

export {
  print as say
};
`,
  "chunk-shared.js": `import {
  say as say2
} from "./chunk-say.js";

// shared.ts
var Shared = await Promise.resolve(class {});
say2("shared runs");
export {
  Shared
};
`,
  "first-1.js": `import {
  Shared
} from "./chunk-shared.js";
import "./chunk-say.js";

// first.ts
var made = new Shared();
${BALLAST}
export {
  made
};
`,
  "second-1.js": `import {
  Shared
} from "./chunk-shared.js";

// second.ts
import path from "node:path";
import * as win32 from "node:path/win32";
import { sep as slash } from "node:path/posix";
var place = path.join("a", win32.basename("/ü")) + slash;
var script = \`
export PLACE=1
\`;
${BALLAST}
export {
  Shared,
  place
};
`,
  "broken-1.js": `// broken.ts
throw new Error("broken fails");
`,
  "unused-1.js": `// unused.ts
console.log("unused runs");
`,
}));
const USAGE = { always: ["main.ts"], often: [["first.ts"], ["second.ts"]] };

async function outputOf(scripts: ReadonlyMap<string, string>): Promise<string> {
  const folder = await Deno.makeTempDir();
  try {
    for (const [name, text] of scripts) await Deno.writeTextFile(`${folder}/${name}`, text);
    const argv = [Deno.execPath(), "run", "-A", "--no-config", `${folder}/main.js`];
    return await must(argv, { env: { NO_COLOR: "1" } });
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

Deno.test("packs behave as their chunks: each runs once, and only when it is imported", async () => {
  const packs = joinIntoPacks(SPLIT, USAGE);
  assert.ok(packs.size < SPLIT.size);
  const output = await outputOf(packs);
  assert.equal(output.trim(), "true\nshared runs\ntrue a/ü/\nbroken fails");
  assert.equal(output, await outputOf(SPLIT));
});

Deno.test("large chunks of different commands are in different packs", () => {
  const packs = [...joinIntoPacks(SPLIT, USAGE).values()];
  const packOf = (path: string): number => packs.findIndex((text) => text.includes(`// ${path}`));
  assert.equal(new Set(["main.ts", "first.ts", "second.ts"].map(packOf)).size, 3);
});

Deno.test("a frequent command's file that the bundle lacks fails the build", () => {
  assert.throws(() => joinIntoPacks(SPLIT, { ...USAGE, often: [["gone.ts"]] }), /no gone\.ts/);
});
