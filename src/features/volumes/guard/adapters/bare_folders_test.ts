import assert from "node:assert/strict";
import { missingBootMounts, remainsOf } from "./bare_folders.ts";

Deno.test("a bare mount point shows its files, its line in fstab and a person's mark", async () => {
  const top = await Deno.makeTempDir();
  try {
    const point = `${top}/my nas`;
    const films = `${point}/films`;
    const fstab = `${top}/fstab`;
    const look = () => remainsOf(films, point, fstab);
    assert.deepEqual(await look(), {
      changedMs: undefined,
      hasMountPoint: false,
      isInFstab: false,
      isMarked: false,
    });

    await Deno.mkdir(`${films}/new/empty`, { recursive: true });
    assert.equal((await look()).changedMs, undefined);
    assert.equal((await look()).hasMountPoint, true);
    await Deno.writeTextFile(`${films}/new/copied`, "");
    await Deno.utime(`${films}/new/copied`, 0, 0);
    assert.equal(
      (await look()).changedMs,
      (await Deno.stat(`${films}/new/copied`)).ctime!.getTime(),
    );

    const line = `nas:/media ${top}/my\\040nas/ nfs`;
    await Deno.writeTextFile(fstab, `#${line} defaults\n${line} ro,noauto 0 0\n`);
    assert.equal((await look()).isInFstab, false);
    await Deno.writeTextFile(fstab, `${line} ro,nofail 0 0\n`);
    assert.equal((await look()).isInFstab, true);
    assert.deepEqual(missingBootMounts(films, fstab).around, [point]);
    assert.deepEqual(missingBootMounts(`${point}-other`, fstab).around, []);
    await Deno.writeTextFile(fstab, "proc /proc proc defaults\n/dev/a / ext4 defaults\n");
    assert.deepEqual(missingBootMounts("/proc/self", fstab).around, []);
    const disks = ["disk1", "disk2", "ssd", "parity"].map((name) => `${top}/${name}`);
    const pool = `${top}/ssd/data=RW:${top}/disk* ${top}/pool fuse.mergerfs defaults`;
    await Deno.writeTextFile(
      fstab,
      [...disks.map((disk) => `/dev/a ${disk} xfs nofail`), pool].join("\n"),
    );
    assert.deepEqual(missingBootMounts(`${top}/pool/films`, fstab).ofPool, disks.slice(0, 3));

    await Deno.writeTextFile(`${point}/.fleet-local`, "");
    assert.equal((await look()).isMarked, true);
  } finally {
    await Deno.remove(top, { recursive: true });
  }
});
