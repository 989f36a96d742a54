/** Tests that are skipped, with the reason, on a machine that cannot run them. */
import { isOnPath } from "@/src/base/installed.ts";

const CAP_SYS_ADMIN = 21n;

/** Root in an ordinary container lacks the right to mount and to create namespaces or cgroups. */
function mayMount(): boolean {
  if (Deno.uid() !== 0) return false;
  const [, mask = "0"] = /^CapEff:\s*(\w+)/m.exec(Deno.readTextFileSync("/proc/self/status")) ?? [];
  return (BigInt(`0x${mask}`) >> CAP_SYS_ADMIN & 1n) === 1n;
}

function isMet(need: string): boolean {
  if (need === "root") return Deno.uid() === 0;
  return need === "mount rights" ? mayMount() : isOnPath(need);
}

/** Stands in for `Deno` in `Deno.test`. A need is `root`, `mount rights` or a program. */
export function needing(
  ...needs: readonly string[]
): { test: (name: string, fn: Deno.TestDefinition["fn"]) => void } {
  const unmet = needs.filter((need) => !isMet(need));
  const reason = unmet.length > 0 ? ` [needs ${unmet.join(" and ")}]` : "";
  return { test: (name, fn) => Deno.test({ name: name + reason, ignore: unmet.length > 0, fn }) };
}
