/**
 * Takes the agent's protection from the kernel's OOM killer away from a child that can need much
 * memory. Otherwise the kernel would kill a container, such as a database, and spare the child.
 */
export function exposeToOomKiller({ pid }: Deno.ChildProcess): void {
  try {
    const path = `/proc/${pid}/oom_score_adj`;
    if (Number(Deno.readTextFileSync(path)) < 0) Deno.writeTextFileSync(path, "0");
  } catch {
    // The child has ended.
  }
}
