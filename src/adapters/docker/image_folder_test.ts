import assert from "node:assert/strict";
import { imageFolder } from "./image_folder.ts";

Deno.test("containerd's store is found wherever its settings put it", () => {
  const top = Deno.makeTempDirSync();
  try {
    const service = { settings: `${top}/config.toml`, root: `${top}/usual` };
    const classic = { DockerRootDir: `${top}/docker` };
    const info = {
      ...classic,
      DriverStatus: [["driver-type", "io.containerd.snapshotter.v1"]],
      Containerd: { Address: `${top}/containerd.sock` },
    };
    for (const name of ["usual", "moved", "docker/containerd/daemon"]) {
      Deno.mkdirSync(`${top}/${name}`, { recursive: true });
    }
    assert.equal(imageFolder(classic, service), `${top}/docker`);
    Deno.writeTextFileSync(service.settings, `#root = "${top}/moved"\n[plugin]\nroot = "${top}"`);
    assert.equal(imageFolder(info, service), `${top}/usual`);
    Deno.writeTextFileSync(service.settings, `version = 2\nroot = "${top}/moved"\n`);
    assert.equal(imageFolder(info, service), `${top}/moved`);
    Deno.writeTextFileSync(`${top}/containerd.toml`, "");
    assert.equal(imageFolder(info, service), `${top}/docker/containerd/daemon`);
  } finally {
    Deno.removeSync(top, { recursive: true });
  }
});
