import assert from "node:assert/strict";
import { capture, isAlive, until } from "../adapters/lab_hosts/process.ts";

Deno.test("a command that ends early, as with a pipe to head, leaves no tunnel", async () => {
  const folder = await Deno.makeTempDir();
  try {
    // The fake ssh gets the argument LOCAL:REMOTE, and creates a plain file instead of a socket at
    // the path LOCAL. It writes its pid first, because it is killed as soon as LOCAL exists.
    const ssh = `#!/bin/sh
echo $$ >"${folder}/pid"
for word; do case $word in *.sock:*) : >"\${word%%:*}" ;; esac; done
exec sleep 60
`;
    await Deno.writeTextFile(`${folder}/ssh`, ssh, { mode: 0o755 });
    const script = `const { sshTunnel } = await import("${import.meta.resolve("./ssh_tunnel.ts")}");
await sshTunnel("far");
Deno.exit(0);`;
    const { code, stderr } = await capture([Deno.execPath(), "eval", "--quiet", script], {
      env: { PATH: `${folder}:${Deno.env.get("PATH")}`, TMPDIR: folder },
    });
    assert.equal(code, 0, stderr);
    const pid = Number(await Deno.readTextFile(`${folder}/pid`));
    await until("the end of ssh", () => !isAlive(pid), 20_000);
    const names = (await Array.fromAsync(Deno.readDir(folder))).map(({ name }) => name).sort();
    assert.deepEqual(names, ["pid", "ssh"]);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("a signal that reaches only fleet ends its login too", async () => {
  const folder = await Deno.makeTempDir();
  try {
    // The fake ssh signals its parent as a script would, once that has begun to wait.
    const ssh = `#!/bin/sh
until [ -e "${folder}/waits" ]; do :; done
kill -INT $PPID
exec sleep 20
`;
    await Deno.writeTextFile(`${folder}/ssh`, ssh, { mode: 0o755 });
    const script = `const { logIn } = await import("${import.meta.resolve("./ssh_tunnel.ts")}");
const ended = logIn({ host: "far", command: [] });
Deno.writeTextFileSync("${folder}/waits", "");
console.log(String(await ended));`;
    const { stdout } = await capture([Deno.execPath(), "eval", "--quiet", script], {
      env: { PATH: `${folder}:${Deno.env.get("PATH")}` },
    });
    assert.equal(stdout, "143\n");
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});
