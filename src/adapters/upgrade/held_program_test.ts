import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { HeldBundle, writeArchive } from "./held_program.ts";

function install(folder: string, version: string): void {
  Deno.mkdirSync(`${folder}/ui`, { recursive: true });
  Deno.writeTextFileSync(`${folder}/main.js`, `// ${version} …`);
  Deno.writeFileSync(`${folder}/ui/page.gz`, Uint8Array.of(0, 139, 255));
  writeArchive(folder);
}

for (const next of ["deleted", "replaced"]) {
  Deno.test(`a bundle that was ${next} is still there for its process`, () => {
    const top = Deno.makeTempDirSync();
    const installed = `${top}/app`;
    const spare = `${top}/spare`;
    try {
      install(installed, "old");
      install(spare, "of an earlier agent");
      using held = new HeldBundle(installed, spare);
      assert.equal(held.folder(), installed);
      assert.ok(!existsSync(spare));

      Deno.removeSync(installed, { recursive: true });
      if (next === "replaced") install(installed, "new");
      assert.equal(Deno.readTextFileSync(`${held.folder()}/main.js`), "// old …");
      assert.deepEqual([...Deno.readFileSync(`${held.folder()}/ui/page.gz`)], [0, 139, 255]);
    } finally {
      Deno.removeSync(top, { recursive: true });
    }
  });
}
