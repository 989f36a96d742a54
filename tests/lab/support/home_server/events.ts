/** What happens to a home server. A lasting event returns the function that ends it. */
import { until } from "../../../support/until.ts";
import { type DiskSpec, mountDisk } from "./disks.ts";
import type { HomeHost, StartScript } from "./home_host.ts";

export type End = () => Promise<void>;
export type Start = StartScript | "engine" | "agent";

const USUAL_ORDER: readonly Start[] = ["disks", "neighbours", "engine", "agent"];

/** Shuts the host down and starts it again. For a power cut, use `labHost.crash` and `powerOn`. */
export async function reboot(host: HomeHost, order = USUAL_ORDER): Promise<void> {
  await host.labHost.stop("agent");
  await host.labHost.stop("dockerd");
  await host.labHost.crash();
  await powerOn(host, order);
}

/**
 * Boots the host, and starts what `order` names. Without "disks", its data disk is missing. An order
 * with "agent" needs "engine" too.
 */
export async function powerOn(host: HomeHost, order = USUAL_ORDER): Promise<void> {
  const { labHost } = host;
  await labHost.boot();
  for (const [i, step] of order.entries()) {
    if (step === "agent") return await startAgentBefore(host, order.slice(i + 1));
    await start(host, step);
  }
}

function start(host: HomeHost, step: Exclude<Start, "agent">): Promise<void> {
  return step === "engine" ? host.labHost.startEngine() : host.start(step);
}

/** An agent answers only once its engine does. Until then, a line in its log shows that it runs. */
async function startAgentBefore(host: HomeHost, later: readonly Start[]): Promise<void> {
  const { labHost } = host;
  const before = await labHost.log("agent");
  const answering = labHost.startAgent();
  const startOthers = async () => {
    if (!later.includes("engine")) await answering;
    await until("the agent runs", async () => await labHost.log("agent") !== before);
    for (const step of later) if (step !== "agent") await start(host, step);
  };
  await Promise.all([answering, startOthers()]);
}

/** dockerd answers nothing, while its containers run on. */
export async function freezeEngine({ labHost }: HomeHost): Promise<End> {
  labHost.signal("dockerd", "SIGSTOP");
  await until("the engine is frozen", () => labHost.isPaused("dockerd"));
  return () => Promise.resolve(labHost.signal("dockerd", "SIGCONT"));
}

/** Each `fsync` of the running agent and of dockerd takes `delayMs` longer. */
export async function slowFsyncs(host: HomeHost, delayMs = 2_000): Promise<End> {
  const { folder } = host.labHost.layout;
  const pids = `$(cat ${folder}/agent.pid ${folder}/dockerd.pid)`;
  const untilTraced = (isTraced: boolean) =>
    until(`strace has ${isTraced ? "attached" : "detached"}`, async () => {
      const tracers = await host.sh(
        `for pid in ${pids}; do sed -n 's/^TracerPid:\\s*//p' /proc/$pid/task/*/status; done`,
      );
      return tracers.trim().split("\n").every((tracer) => (tracer !== "0") === isTraced);
    });
  await host.sh(`setsid -f sh -c 'echo $$ >/run/strace.pid; exec "$@" >/dev/null 2>&1' sh \\
  strace -f -e trace=fsync,fdatasync -e inject=fsync,fdatasync:delay_enter=${delayMs}ms -p "${pids}"`);
  await untilTraced(true);
  return async () => {
    await host.sh("kill $(cat /run/strace.pid)");
    await untilTraced(false);
  };
}

/** Takes all free room of the disk that holds `folder`. @throws Error if it is the machine's disk */
export async function fillDisk(host: HomeHost, folder: string): Promise<End> {
  const filler = `${folder}/filler`;
  await host.sh(
    `case $(losetup -n -O BACK-FILE "$(findmnt -nvo SOURCE -T ${folder} | tail -n 1)") in
  */${host.labHost.layout.folder.split("/").slice(-2).join("/")}/*.disk) ;;
  *) echo "${folder} is on none of the host's own disks: add one to its parts" >&2; exit 1 ;;
esac
sync -f ${folder}
: >${filler}
for step in 256M 16M 1M 64K 4K; do
  while fallocate -o "$(stat -c %s ${filler})" -l $step ${filler} 2>/dev/null; do :; done
done`,
  );
  return async () => void await host.sh(`rm ${filler}`);
}

/** Replaces a folder by its copy from an archive: the same contents in new inodes. */
export async function restoreFromTar(host: HomeHost, folder: string): Promise<void> {
  await host.sh(`mkdir ${folder}.new
tar -C ${folder} -cf - . | tar -C ${folder}.new --numeric-owner -xpf -
rm -r ${folder}; mv ${folder}.new ${folder}`);
}

/** Copies a folder to a new disk, which is then mounted there. The old files lie beneath it. */
export async function copyToNewDisk(host: HomeHost, folder: string, disk: DiskSpec): Promise<void> {
  await host.sh(`mkdir /run/old; mount --rbind ${folder} /run/old; mount --make-rprivate /run/old`);
  await host.atEveryStart("disks", mountDisk(disk, folder));
  await host.sh(`cp -a /run/old/. ${folder}; umount -l /run/old; rmdir /run/old`);
}
