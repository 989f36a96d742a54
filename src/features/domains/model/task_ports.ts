import { type Infer, int, list, obj, str } from "@/src/model/json.ts";

/** The most entries in each list of {@link TaskPorts}. */
export const MAX_TASK_PORTS = 1_000;

/** A node's answer about the TCP ports of a task. */
export const TaskPorts = obj({
  /** The ports that the image exposes. */
  Exposed: list(int),
  /** `Address` is empty for a socket that listens on all addresses. */
  Listening: list(obj({ Address: str, Port: int })),
});
export type TaskPorts = Infer<typeof TaskPorts>;
