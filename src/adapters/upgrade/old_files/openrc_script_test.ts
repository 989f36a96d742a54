import assert from "node:assert/strict";
import { convertOpenRcScript } from "./openrc_script.ts";

const script = (retry: string): string =>
  `#!/sbin/openrc-run\nsupervisor=supervise-daemon\nrespawn_max=0\n${retry}output_log=/var/log/fleet.log\n`;

Deno.test("an OpenRC script gets the time for a last copy, unless it has its own", async () => {
  const folder = await Deno.makeTempDir();
  const path = `${folder}/fleet`;
  const converted = async (text: string): Promise<string> => {
    await Deno.writeTextFile(path, text, { mode: 0o755 });
    await convertOpenRcScript(path);
    return await Deno.readTextFile(path);
  };
  try {
    await convertOpenRcScript(path);
    assert.deepEqual([...Deno.readDirSync(folder)], []);
    const installer = await Deno.readTextFile(new URL("../../../../install.sh", import.meta.url));
    const [retry] = /^retry=.*\n/m.exec(installer)!;
    assert.equal(await converted(script("")), script(retry));
    assert.equal((await Deno.stat(path)).mode! & 0o777, 0o755);
    assert.equal(await converted(script("retry=30\n")), script("retry=30\n"));
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});
