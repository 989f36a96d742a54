import assert from "node:assert/strict";
import { hostLayout, labLayout } from "./layout.ts";
import { impair } from "./switch.ts";

Deno.test("without tc, packets can be dropped, but not delayed", async () => {
  const folder = await Deno.makeTempDir({ prefix: "fleet-switch-" });
  const path = Deno.env.get("PATH")!;
  const { statSync } = Deno;
  const lab = labLayout("lab", 0);
  const host = hostLayout(lab, 0, 1);
  try {
    // A fake nsenter that saves the rules of `nft -f` to a file, and fails for any other command.
    const script = `#!/bin/sh\n[ "$2 $3" = "nft -f" ] && cat >${folder}/rules\n`;
    await Deno.writeTextFile(`${folder}/nsenter`, script, { mode: 0o755 });
    Deno.env.set("PATH", `${folder}:${path}`);
    Deno.statSync = (file) => {
      if (String(file).endsWith("/tc")) throw new Deno.errors.NotFound();
      return statSync(file);
    };
    await assert.rejects(impair(lab, host, { delayMs: 5, lossPercent: 1 }), /tc is not installed/);
    await impair(lab, host, { delayMs: 0, lossPercent: 1 });
    assert.match(await Deno.readTextFile(`${folder}/rules`), /oifname "h1" .* < 10 drop/);
  } finally {
    Deno.statSync = statSync;
    Deno.env.set("PATH", path);
    await Deno.remove(folder, { recursive: true });
  }
});
