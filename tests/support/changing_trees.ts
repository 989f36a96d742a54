/** Trees of files for the tests of copies and backups. */
import { must } from "../../src/adapters/lab_hosts/process.ts";

/** Runs a test in a folder on a real disk. `sh` runs a script there. Mounts in it are removed. */
export async function withFolder(
  test: (root: string, sh: (script: string) => Promise<string>) => Promise<void>,
): Promise<void> {
  const root = await Deno.makeTempDir({ dir: "/var/tmp", prefix: "fleet-trees-" });
  const sh = (script: string) => must(["sh", "-ec", script], { cwd: root });
  try {
    await test(root, sh);
  } finally {
    await sh(`grep -o ' ${root}/[^ ]*' /proc/mounts | sort -r | xargs -r umount --lazy
      rm -r ${root}`);
  }
}

const DESCRIBE = `
import hashlib, os, stat, sys
first = {}
def show(path, name):
    s = os.lstat(path)
    content = os.readlink(path) if stat.S_ISLNK(s.st_mode) else ""
    if stat.S_ISREG(s.st_mode): content = hashlib.md5(open(path, "rb").read()).hexdigest()
    attributes = [(key, os.getxattr(path, key)) for key in os.listxattr(path, follow_symlinks=False)]
    same = first.setdefault((s.st_dev, s.st_ino), name)
    print(name, oct(s.st_mode), s.st_uid, s.st_gid, s.st_mtime_ns, content, attributes, same)
    if stat.S_ISDIR(s.st_mode):
        for each in sorted(os.listdir(path)): show(path + b"/" + each, name + b"/" + each)
for i, path in enumerate(sys.argv[1:]): show(os.fsencode(path), b"%d" % i)`;

/** A line for each entry of the parts, with its content, its metadata and its first hard link. */
export async function describeTree(parts: readonly string[]): Promise<string[]> {
  return (await must(["python3", "-c", DESCRIBE, ...parts])).split("\n");
}
