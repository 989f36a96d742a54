import { bool, type Infer, list, num, obj, opt, str } from "../json.ts";

/** What a node's machine and its services use now, in billionths of a CPU and in bytes. */
export const NodeUsage = obj({
  Cpu: num,
  Memory: num,
  /** The used and the total bytes of the agent's disk or the engine's disk, whichever is fuller. */
  Disk: num,
  DiskTotal: num,
  /**
   * The use of each service. A kernel without the memory cgroup cannot measure a service's memory.
   * `IsMemoryUnknown` is then set, and `Memory` is 0.
   */
  Services: list(obj({ ID: str, Cpu: num, Memory: num, IsMemoryUnknown: opt(bool) })),
});
export type NodeUsage = Infer<typeof NodeUsage>;
