/** Trees of files for the tests of copies and backups. */
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { MANY_FILES } from "@/src/features/volumes/freeze/adapters/many_files.ts";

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
    keys = sorted(key for key in os.listxattr(path, follow_symlinks=False) if "SGI_ACL" not in key)
    attributes = [(key, os.getxattr(path, key)) for key in keys]
    same = first.setdefault((s.st_dev, s.st_ino), name)
    print(name, oct(s.st_mode), s.st_uid, s.st_gid, s.st_mtime_ns, content, attributes, same)
    if stat.S_ISDIR(s.st_mode):
        for each in sorted(os.listdir(path)): show(path + b"/" + each, name + b"/" + each)
for i, path in enumerate(sys.argv[1:]): show(os.fsencode(path), b"%d" % i)`;

/** A line for each entry of the parts, with its content, its metadata and its first hard link. */
export async function describeTree(parts: readonly string[]): Promise<string[]> {
  return (await must(["python3", "-c", DESCRIBE, ...parts])).split("\n");
}

/** Makes the parts `a` and `b`, with enough files for a watch. */
export const FILL_LIBRARY = `mkdir -p a/still a/x a/y a/gone/deep a/mode a/less b/films b/db
  (cd a/still; seq ${MANY_FILES} | xargs touch)
  odd=$(printf 'a/caf\\351 [*]'); mkdir "$odd" 'a/[x] *'
  for f in a/x/f a/gone/deep/f a/less/1 a/less/2 a/same a/cut a/kind a/film a/late a/shared a/mode/f \\
    "$odd/1" "$odd/2" 'a/[x] */1' 'a/[x] */2' b/db/mapped b/db/unmapped b/db/idle; do printf old >"$f"; done
  printf two >a/y/f; touch -d @1 a/same a/x/f a/y/f; ln -s x a/link
  ln a/film b/films; ln a/x/f a/twin; ln a/shared outside`;

/** Changes that library in every way that a size, an mtime or a folder's watch would miss. */
export const CHANGE_LIBRARY = `printf new >a/same; touch -d @1 a/same
  mv a/x a/z; mv a/y a/x; mv a/z a/y
  rm -r a/gone a/less/1 a/caf*/1 a/*x]*/1 a/kind a/link; printf file >a/gone; mkdir a/kind a/link
  mkdir -p a/new/album; printf new >a/new/album/1; printf new >"a/$(printf '#"\\\\\\n\\377\\302\\240é')"
  chmod 700 a/mode; chown 7:8 b; printf new >b/films/film; printf new >outside; ln a/late b/films
  python3 -c 'import os; os.truncate("a/cut", 1); os.setxattr("a/mode", "trusted.note", b"1")'`;

const MAPPER = `
import mmap, sys
files = [open("b/db/" + name, "r+b") for name in ["mapped", "unmapped", "idle"]]
pages = [mmap.mmap(file.fileno(), 0) for file in files[:2]]
for line in sys.stdin:
    for page in pages: page[0:3] = line[:3].encode()
    if line.startswith("end"): pages.pop().close(); files[1].close()
    print(flush=True)`;

/** Writes three letters into mapped files of the library. `end` also closes one of the files. */
export function mapLibrary(cwd: string): AsyncDisposable & { write(text: string): Promise<void> } {
  const pipes = { stdin: "piped", stdout: "piped" } as const;
  const child = new Deno.Command("python3", { args: ["-c", MAPPER], cwd, ...pipes }).spawn();
  const [input, output] = [child.stdin.getWriter(), child.stdout.getReader()];
  return {
    async write(text) {
      await input.write(new TextEncoder().encode(`${text}\n`));
      await output.read();
    },
    async [Symbol.asyncDispose]() {
      await Promise.all([input.close(), output.cancel(), child.status]);
    },
  };
}
