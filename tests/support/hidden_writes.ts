/** Writes that change a file's content after its stamp was taken, and leave the stamp as it was. */
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { addDisk, RENEW_IMAGE } from "./loop_disks.ts";
import { until } from "./until.ts";

const OLD_TEXT = "the old content";
export const NEW_TEXT = "the new content";

/**
 * Has `read` take the stamp and the content of the file. When it returns, the file has its new text.
 * The file lies in a folder at the top of `disk`.
 */
export type HiddenWrite = (
  world: { readonly disk: string; readonly file: string },
  read: () => Promise<unknown>,
) => Promise<void>;

/** Mounts a disk on the folder, with the old text in `data/file`. */
export async function addOldFile(folder: string): Promise<{ disk: string; file: string }> {
  const disk = await addDisk(folder);
  await must(["sh", "-ec", `mkdir data; printf '${OLD_TEXT}' >data/file; sync -f .`], {
    cwd: disk,
  });
  return { disk, file: `${disk}/data/file` };
}

const REWRITE_IMAGE = `
import mmap, sys
with open(sys.argv[1] + ".img", "r+b") as image:
    content = mmap.mmap(image.fileno(), 0)
    at = content.find(b"${OLD_TEXT}")
    content[at:at + ${NEW_TEXT.length}] = b"${NEW_TEXT}"`;

/** The disk comes back with the data of a write and without its ctime, as after a pulled cable. */
const lostTime: HiddenWrite = async ({ disk }, read) => {
  await read();
  const script = `umount --lazy "$0"; ${RENEW_IMAGE}
    python3 -c "$1" "$0"; mount -o loop "$0.img" "$0"`;
  await must(["sh", "-ec", script, disk, REWRITE_IMAGE]);
};

const DIRECT_WRITER = `
import os, sys
file = os.open(sys.argv[2], os.O_RDWR | os.O_DIRECT)
os.utime(file)
print(flush=True)
sys.stdin.read()
${REWRITE_IMAGE}
os.posix_fadvise(file, 0, 0, os.POSIX_FADV_DONTNEED)`;

/** The data of an asynchronous write reaches the disk late, past the cache. */
const lateDirectWrite: HiddenWrite = async ({ disk, file }, read) => {
  await using _writer = await startPython(DIRECT_WRITER, disk, file);
  await read();
};

/** The call stalls, because its bytes are mapped from a FUSE file system whose program is stopped. */
const STALLED_WRITER = `
import mmap, os, signal, subprocess, sys, threading, time
disk, path = sys.argv[1:]
slow = disk + "-slow"
os.mkdir(slow)
with open(slow + "/bytes", "w") as text: text.write("${NEW_TEXT}")
fuse = subprocess.Popen(["bindfs", "-f", slow, slow])
while not os.path.ismount(slow): time.sleep(0.01)
with open(slow + "/bytes") as text: new = mmap.mmap(text.fileno(), 0, prot=mmap.PROT_READ)
file, before = os.open(path, os.O_WRONLY), os.stat(path).st_ctime_ns
fuse.send_signal(signal.SIGSTOP)
os.waitpid(fuse.pid, os.WUNTRACED)
writer = threading.Thread(target=os.pwrite, args=(file, new, 0))
writer.start()
while os.stat(path).st_ctime_ns == before: time.sleep(0.01)
print(flush=True)
sys.stdin.read()
fuse.send_signal(signal.SIGCONT)
writer.join()
new.close()
fuse.terminate()
fuse.wait()`;

/** One write call lasts until the reader waits for it, or has ended. */
const longCall: HiddenWrite = async ({ disk, file }, read) => {
  let hasRead = false;
  let reading: Promise<unknown>;
  {
    await using _writer = await startPython(STALLED_WRITER, disk, file);
    reading = read().finally(() => hasRead = true);
    await until("the reader waits or has ended", () => hasRead || isWaitingForWrite());
  }
  await reading;
};

const SYS_REMOVEXATTR = Deno.build.arch === "aarch64" ? 14 : 197;

/** Whether a thread of this process is blocked in the call of `awaitWriteCalls`. */
const isWaitingForWrite = (): boolean =>
  [...Deno.readDirSync("/proc/self/task")].some(({ name }) =>
    Deno.readTextFileSync(`/proc/self/task/${name}/syscall`).startsWith(`${SYS_REMOVEXATTR} `)
  );

/** Returns once the program has printed a line. Disposing ends its input, and waits for its end. */
async function startPython(program: string, ...args: string[]): Promise<AsyncDisposable> {
  const pipes = { stdin: "piped", stdout: "piped" } as const;
  const child = new Deno.Command("python3", { args: ["-c", program, ...args], ...pipes }).spawn();
  const output = child.stdout.getReader();
  await output.read();
  return {
    async [Symbol.asyncDispose]() {
      await Promise.all([child.stdin.close(), output.cancel(), child.status]);
    },
  };
}

export const HIDDEN_WRITES: Readonly<Record<string, HiddenWrite>> = {
  "a write whose ctime the disk has lost": lostTime,
  "a long write call": longCall,
  "a late direct write": lateDirectWrite,
};
