import { list, num, obj, str } from "./json.ts";
import type { Infer } from "./json.ts";

/** What a node's machine and its services use now, in billionths of a CPU and in bytes. */
export const NodeUsage = obj({
  Cpu: num,
  Memory: num,
  /** Of the fuller one of the agent's and the engine's disk. */
  Disk: num,
  DiskTotal: num,
  Services: list(obj({ ID: str, Cpu: num, Memory: num })),
});
export type NodeUsage = Infer<typeof NodeUsage>;
