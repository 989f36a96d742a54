/** The record of a file that a running container does not see as it is on its node. */
import { type Infer, int, obj, oneOf, str } from "@/src/model/json.ts";

/**
 * - `copy`: the container has the cluster's stored copy instead of the project's own file.
 * - `replaced`: the path has become another file or folder since the container started.
 */
export const StaleReason = oneOf(["copy", "replaced"]);

/**
 * The leader's finding that the service named `Service` does not see the node's file `Source`.
 * `Spec` is the index of the service's spec at that time, and the finding ends when the spec
 * changes. The reason `copy` is stored only if the copy's content differs from the file.
 */
export const StaleFile = obj({ Service: str, Spec: int, Source: str, Reason: StaleReason });
export type StaleFile = Infer<typeof StaleFile>;
