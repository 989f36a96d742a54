import assert from "node:assert/strict";
import { serveUnixSocket } from "./unix_server.ts";

Deno.test("only the socket's user and group can use it, even while it is created", async () => {
  const folder = await Deno.makeTempDir({ prefix: "unix_server_" });
  const path = `${folder}/fleet.sock`;
  const mask = Deno.umask(0);
  const chmod = Deno.chmod;
  const modes: number[] = [];
  const look = () => void modes.push(Deno.statSync(path).mode! & 0o777);
  // Intercept `chmod` to record the mode with which the socket was created.
  Deno.chmod = (file, mode) => {
    look();
    return chmod(file, mode);
  };
  try {
    const server = await serveUnixSocket(path, () => Promise.resolve());
    look();
    server.close();
    assert.equal(modes.length, 2);
    for (const mode of modes) assert.equal(mode & 0o117, 0, mode.toString(8));
    assert.equal(Deno.umask(), 0, "the mask for other files was changed");
  } finally {
    Deno.chmod = chmod;
    Deno.umask(mask);
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("an agent whose user is not in the group fleet keeps the socket for this user", async () => {
  const folder = await Deno.makeTempDir({ prefix: "unix_server_" });
  const path = `${folder}/fleet.sock`;
  const { chown, readTextFileSync } = Deno;
  Deno.readTextFileSync = () => "fleet:x:990:\n";
  Deno.chown = () => Promise.reject(new Deno.errors.PermissionDenied("not in this group"));
  try {
    const server = await serveUnixSocket(path, () => Promise.resolve());
    assert.equal((await Deno.stat(path)).mode! & 0o777, 0o600);
    server.close();
  } finally {
    Object.assign(Deno, { chown, readTextFileSync });
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("the socket answers again after a moment without file descriptors", async () => {
  const folder = await Deno.makeTempDir({ prefix: "unix_server_" });
  const script = `
    import { serveUnixSocket } from "${import.meta.resolve("./unix_server.ts")}";
    const path = "${folder}/sock";
    await serveUnixSocket(path, () => Deno.exit(42));
    const files = [];
    try { for (;;) files.push(Deno.openSync("/dev/null")); } catch { files.pop().close(); }
    await Deno.connect({ transport: "unix", path });
    setTimeout(() => files.forEach((file) => file.close()), 50);`;
  try {
    const args = ["-c", 'ulimit -n 200; exec "$@"', "sh", Deno.execPath(), "eval", script];
    assert.equal((await new Deno.Command("sh", { args }).output()).code, 42);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});
