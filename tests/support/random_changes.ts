/** Changes folders at random, in every way that a copy must follow. A seed fixes the changes. */

const CHANGER = String.raw`
import mmap, os, random, shutil, stat, struct, sys, time
rng = random.Random(int(sys.argv[1]))
tops = [os.fsencode(path) for path in sys.argv[2:]]
NAMES = [b"a", b"b", b"c", b"a.b", b"a b", b"caf\xe9", b"#\"\\\n*", "é".encode()]
SIZES = [0, 1, 700, 32768, 32769, 100000, 300000, 5 << 20]
mappings = []

def entries(test):
    found = []
    for top in tops:
        for folder, folders, others in os.walk(top):
            found += [folder + b"/" + name for name in folders + others]
    return sorted(path for path in found if test(os.lstat(path).st_mode))
def some(test=lambda mode: True): return rng.choice(entries(test))
def file(): return some(stat.S_ISREG)
def place(): return rng.choice(tops + entries(stat.S_ISDIR)) + b"/" + rng.choice(NAMES)
def remove(path):
    if stat.S_ISDIR(os.lstat(path).st_mode): shutil.rmtree(path)
    else: os.unlink(path)
def free():
    path = place()
    if os.path.lexists(path): remove(path)
    return path
def patch(path):
    with open(path, "r+b") as f:
        f.seek(rng.randrange(os.path.getsize(path) + 1)); f.write(rng.randbytes(rng.choice([1, 8192, 40000])))

def create():
    with open(free(), "wb") as f: f.write(rng.randbytes(rng.choice(SIZES)))
def overwrite(): patch(file())
def overwrite_with_old_time():
    path = file(); old = os.stat(path)
    with open(path, "r+b") as f: f.write(rng.randbytes(min(old.st_size, 9)))
    os.utime(path, ns=(old.st_atime_ns, old.st_mtime_ns))
def truncate(): os.truncate(file(), rng.choice(SIZES))
def write_after_hole():
    with open(file(), "r+b") as f: f.seek(200000, 2); f.write(b"end")
def zero():
    with open(file(), "r+b") as f: f.write(bytes(70000))
def make_folder(): os.mkdir(free())
def delete(): remove(some())
def rename(): os.rename(some(), place())
def swap():
    one, other, between = some(), some(), tops[0] + b"/between"
    if (one + b"/").startswith(other + b"/") or (other + b"/").startswith(one + b"/"): return
    os.rename(one, between); os.rename(other, one); os.rename(between, other)
def hard_link():
    path = some(lambda mode: not stat.S_ISDIR(mode)); os.link(path, place(), follow_symlinks=False)
    # No watch hears of a name that is made, written through and removed: only the audit finds that.
    os.utime(path, follow_symlinks=False)
def part_links():
    path = file(); shutil.copy2(path, tops[0] + b"/between"); os.rename(tops[0] + b"/between", path)
def symlink(): os.symlink(rng.choice([b"/etc", b"..", b"none\xff"]), free())
def special(): os.mknod(free(), rng.choice([stat.S_IFIFO, stat.S_IFSOCK, stat.S_IFCHR]) | 0o600, os.makedev(1, 3))
def plain(): return rng.choice(tops + entries(lambda mode: stat.S_ISREG(mode) or stat.S_ISDIR(mode)))
def chmod(): os.chmod(plain(), rng.choice([0o700, 0o644, 0o2775, 0o4755, 0]))
def chown(): os.lchown(some(), rng.randrange(3), rng.randrange(3))
def touch(): os.utime(some(), ns=(0, rng.randrange(10**18)), follow_symlinks=False)
def attribute():
    path = plain()
    if "trusted.note" in os.listxattr(path): os.removexattr(path, "trusted.note")
    else: os.setxattr(path, "trusted.note", rng.randbytes(rng.randrange(9)))
def access_list():
    rules = [(1, 7, -1), (2, 4, 1234), (4, 5, -1), (0x10, 5, -1), (0x20, 0, -1)]
    value = struct.pack("I", 2) + b"".join(struct.pack("HHi", *rule) for rule in rules)
    os.setxattr(plain(), "system.posix_acl_" + rng.choice(["access", "default"]), value)
def map_file():
    with open(file(), "r+b") as f: mappings.append((mmap.mmap(f.fileno(), 0), os.fstat(f.fileno())))
    if len(mappings) > 2: mappings.pop(0)[0].close()
def write_mapped():
    page = rng.choice(mappings)[0]
    if page.size() > 0: page[0] = rng.randrange(256)

CHANGES = 3 * [create, overwrite, make_folder, write_mapped] + [
    overwrite_with_old_time, truncate, write_after_hole, zero, delete, rename, rename, swap, hard_link,
    hard_link, part_links, symlink, special, chmod, chown, touch, attribute, access_list, map_file]
for line in sys.stdin:
    # The tests take every ctime as settled, so each round of changes needs another tick of the clock.
    tick = time.clock_gettime_ns(5)
    while time.clock_gettime_ns(5) == tick: pass
    for _ in range(int(line)):
        try: rng.choice(CHANGES)()
        except (IndexError, ValueError, OSError): pass
    tick = time.clock_gettime_ns(5)
    while time.clock_gettime_ns(5) == tick: pass
    print(flush=True)`;

export interface Changer extends AsyncDisposable {
  /** Tries so many changes. One that does not fit, such as a write without a file, is left out. */
  change(count: number): Promise<void>;
}

export function randomChanger(seed: number, folders: readonly string[]): Changer {
  const args = ["-c", CHANGER, `${seed}`, ...folders];
  const child = new Deno.Command("python3", { args, stdin: "piped", stdout: "piped" }).spawn();
  const [input, output] = [child.stdin.getWriter(), child.stdout.getReader()];
  return {
    async change(count) {
      await input.write(new TextEncoder().encode(`${count}\n`));
      if ((await output.read()).done) throw new Error("the changer has ended");
    },
    async [Symbol.asyncDispose]() {
      await Promise.allSettled([input.close(), output.cancel(), child.status]);
    },
  };
}
